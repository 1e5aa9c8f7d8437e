package routes

import (
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// argMatch says whether all or any of a headers binding's arguments must match. Arguments that start with "x-" are
// compared only if the value of x-match ends in "-with-x".
const argMatch = "x-match"

// headersMatch reports whether a binding matches a message with these headers.
func headersMatch(arguments, headers topology.Arguments) bool {
	mode, _ := arguments[argMatch].(string)
	mode, withX := strings.CutSuffix(mode, "-with-x")
	matchAny := mode == "any"
	for key, want := range arguments {
		if key == argMatch || !withX && strings.HasPrefix(key, "x-") {
			continue
		}
		have, found := headers[key]
		// An argument without a value only requires that the header exists.
		matches := found && (want == nil || topology.CanonicalValue(have) == topology.CanonicalValue(want))
		// The first match decides for "any", and the first mismatch decides for "all".
		if matches == matchAny {
			return matchAny
		}
	}
	return !matchAny
}
