package command

import (
	"testing"
	"time"
)

func TestAbout(t *testing.T) {
	t.Parallel()
	for d, want := range map[time.Duration]string{
		0: "0s", 1500 * time.Millisecond: "1s", 90 * time.Second: "1m30s", 2 * time.Minute: "2m", 2 * time.Hour: "2h", 90 * time.Minute: "1h30m",
		24 * time.Hour: "1d", 50 * time.Hour: "2d2h",
	} {
		if got := formatRoughDuration(d); got != want {
			t.Errorf("%s: %q, want %q", d, got, want)
		}
	}
}

// TestFit: a drawing is as large as its terminal, and says what it hides.
func TestFit(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		drawing, want string
		width, height int
	}{
		{"one\ntwo\n", "one\ntwo\n", 80, 3},
		{"one\ntwo\nthree\n", "one\n… 2 more lines: enlarge the terminal\n", 80, 3},
		{"one\ntwo\nthree\n", "… 3 more…\n", 9, 1},
		{"├─ 5s  ▇▇▇\n", "├─ 5s  ▇▇▇\n", 10, 3},
		{"├─ 5s  ▇▇▇\n", "├─ 5s  ▇…\n", 9, 3},
		{"\x1b[31mred\x1b[0m\n", "\x1b[31mred\x1b[0m\n", 3, 3},
		{"\x1b[31mreddish\x1b[0m\n", "\x1b[31mredd…\x1b[0m\n", 5, 3},
	} {
		if got := fitToTerminal(c.drawing, c.width, c.height); got != c.want {
			t.Errorf("%q on %d by %d: %q, want %q", c.drawing, c.width, c.height, got, c.want)
		}
	}
}

func TestShown(t *testing.T) {
	t.Parallel()
	for in, want := range map[string]string{"ü 注文": "ü 注文", "\x1b[31m": "\u241b[31m", "a\nb\x7f": "a\u240ab\u2421", "\u202e": "\ufffd", "\xff": "\ufffd"} {
		if got := sanitize(in); got != want {
			t.Errorf("%q: %q, want %q", in, got, want)
		}
	}
}
