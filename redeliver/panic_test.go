package redeliver_test

import (
	"regexp"
	"runtime/debug"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

type invoice struct{ total int }

func (i *invoice) add() { i.total++ }

func repeatBadly() { _ = strings.Repeat("a", new(invoice).total-1) }

func panicAgain() {
	defer func() { panic(recover()) }()
	(*invoice)(nil).add()
}

func TestPanicErrorSaysWhere(t *testing.T) {
	t.Parallel()
	const inAdd = `: runtime error: .* \(in redeliver_test\.\(\*invoice\)\.add at panic_test\.go:14\)$`
	for name, tt := range map[string]struct {
		handler func()
		want    string
	}{
		"nil pointer":    {(*invoice)(nil).add, inAdd},
		"panicked again": {panicAgain, inAdd},
		"in a library": {
			repeatBadly, ` \(in strings\.Repeat at strings\.go:\d+, from redeliver_test\.repeatBadly at panic_test\.go:16\)$`,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			defer func() {
				text := (&redeliver.PanicError{Value: recover(), Stack: debug.Stack()}).Error()
				if !regexp.MustCompile(`^the handler panicked.*` + tt.want).MatchString(text) {
					t.Errorf("got %q", text)
				}
			}()
			tt.handler()
		})
	}

	for _, stack := range []string{"", "panic(", "panic(1)\n\ta.go:1\nb\n\tc"} {
		if text := (&redeliver.PanicError{Value: 1, Stack: []byte(stack)}).Error(); text != "the handler panicked: 1" {
			t.Errorf("with the stack %q: %q", stack, text)
		}
	}
}
