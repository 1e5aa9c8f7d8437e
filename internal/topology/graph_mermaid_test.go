package topology

import "testing"

func TestEscapeMermaid(t *testing.T) {
	t.Parallel()
	for in, want := range map[string]string{
		"orders-dlq":    "orders-dlq",
		"a.b_c d,e=f":   "a.b_c d,e=f",
		`"`:             "#34;",
		"#35;":          "#35;35#59;",
		"<br/>":         "#60;br#47;#62;",
		"a\nb\x7f":      "a\u240ab\u2421",
		"ü 注文 🛒":        "ü 注文 🛒",
		"\u2028\u200b":  "#8232;#8203;",
		"`x` {y} (z);&": "#96;x#96; #123;y#125; #40;z#41;#59;#38;",
		"*":             "#42;",
	} {
		if got := escapeMermaid(in); got != want {
			t.Errorf("escapeMermaid(%q) = %q, want %q", in, got, want)
		}
	}
}
