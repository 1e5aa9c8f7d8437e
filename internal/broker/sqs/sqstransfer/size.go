package sqstransfer

import (
	"maps"
	"slices"

	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/idtrail"
)

// shrink removes our attributes from a replay's copy, one by one, until it fits. A dead-letter queue may accept larger
// messages than its work queue. The ids go last.
func (c Copier) shrink(m *types.Message) {
	if Size(m) <= c.MaxSize {
		return
	}

	names := slices.Sorted(maps.Keys(m.MessageAttributes))
	ownHeaders := func(topology.Convention) topology.Headers { return c.Manifest.Headers }
	dropOrder := transfer.FailureHeaders(names, []topology.Convention{c.Manifest.Convention}, ownHeaders)
	for _, name := range append(dropOrder, idtrail.Header) {
		if Size(m) > c.MaxSize {
			delete(m.MessageAttributes, name)
		}
	}
}
