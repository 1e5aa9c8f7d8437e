package ops

import (
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/plural"
)

func TestCount(t *testing.T) {
	t.Parallel()
	for n, want := range map[int]string{0: "0", 999: "999", 1000: "1,000", 1234567: "1,234,567", -1000: "-1,000", -100: "-100"} {
		if got := FormatCount(n); got != want {
			t.Errorf("%d: %q, want %q", n, got, want)
		}
	}
}

func TestMessages(t *testing.T) {
	t.Parallel()
	for n, want := range map[int]string{0: "0 messages stay", 1: "1 message stays", 1000: "1,000 messages stay"} {
		if got := MessageCount(n) + " " + plural.Of(n, "stays", "stay"); got != want {
			t.Errorf("%d: %q, want %q", n, got, want)
		}
	}
	one := topology.Manifest{Retry: topology.ManifestRetry{Strategy: topology.InPlace, MaxRetries: 1}}
	if got := PolicyText(one); got != "in_place, at most 1 retry" {
		t.Error(got)
	}
}

func TestShellQuote(t *testing.T) {
	t.Parallel()
	for in, want := range map[string]string{"orders": "orders", "": "''", "on call": "'on call'", "^a$": "'^a$'", "it's": `'it'\''s'`, "/": "/"} {
		if got := ShellQuote(in); got != want {
			t.Errorf("%q: %s, want %s", in, got, want)
		}
	}
}
