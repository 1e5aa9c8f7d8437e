package transfer

import (
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// FailureHeaders returns those of a dead letter's headers that describe its failures, under any of the conventions. A
// replay leaves them out if its copy is too large, because the target has accepted the message without them.
func FailureHeaders(
	names []string, conventions []topology.Convention, headersOf func(topology.Convention) topology.Headers,
) []string {
	known := append(HistoryHeaders(conventions, headersOf), topology.HeaderFailedIn)
	for _, c := range conventions {
		h := headersOf(c).OfDeadLetter()
		known = append(known, h.Error, h.ErrorType, h.FirstFailedAt, h.LastFailedAt)
		known = append(known, h.OriginalQueue, h.OriginalExchange, h.OriginalRoutingKey)
	}

	return slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		isKnown := name != "" && slices.Contains(known, name)
		return !isKnown && !topology.IsDetail(name)
	})
}
