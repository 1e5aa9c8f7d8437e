package ops

import (
	"runtime/debug"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

type panicOrder struct{ total int }

func chargeV1(o *panicOrder) { o.total++ }
func chargeV2(o *panicOrder) { o.total-- }

func panicText(handler func()) (text string) {
	defer func() { text = (&redeliver.PanicError{Value: recover(), Stack: debug.Stack()}).Error() }()
	handler()
	return ""
}

func TestPanicsAreGroupedByFunction(t *testing.T) {
	t.Parallel()
	groupOf := func(text string) Group { return defaultGrouping.groupOf(failedWith(map[string]string{"error": text})) }

	var builder *strings.Builder
	seen := map[string]bool{}
	for _, handler := range []func(){
		func() { chargeV1(nil) },
		func() { chargeV2(nil) },
		func() { builder.WriteString("a") },
		func() { builder.WriteString("b") },
	} {
		text := panicText(handler)
		g := groupOf(text)
		if seen[g.ID] {
			t.Errorf("%q joins the group of another function: %q", text, g.Error)
		}
		seen[g.ID] = true

		if moved := groupOf(strings.ReplaceAll(text, ".go:", ".go:10")); moved.ID != g.ID {
			t.Errorf("another line of the function makes another group: %q and %q", g.Error, moved.Error)
		}
	}
}
