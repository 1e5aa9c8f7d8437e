package routes

import (
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// argMatch says how the arguments of a headers exchange's binding are compared: all of them, or any. With "-with-x" those
// count too whose names begin with "x-".
const argMatch = "x-match"

// headersMatch reports whether a binding takes a message with these headers.
func headersMatch(arguments, headers topology.Arguments) bool {
	how, _ := arguments[argMatch].(string)
	how, withX := strings.CutSuffix(how, "-with-x")
	matchAny := how == "any"
	for key, want := range arguments {
		if key == argMatch || !withX && strings.HasPrefix(key, "x-") {
			continue
		}
		have, found := headers[key]
		// An argument without a value asks for the header alone.
		matches := found && (want == nil || topology.CanonicalValue(have) == topology.CanonicalValue(want))
		if matches == matchAny {
			return matchAny
		}
	}
	return !matchAny
}
