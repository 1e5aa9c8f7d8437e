package rmqtransfer

import (
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

func TestAScanRightAfterAnotherFindsTheWholeHoldQueue(t *testing.T) {
	t.Parallel()
	const count = 3
	y := newYard(t, rmqtest.Shared(t))
	y.declare("hold", queueKinds["quorum"])
	y.fill("hold", count)
	q := y.open("hold", topology.Arguments{rmqtopology.ArgDeliveryLimit: int64(1000000)}, nil)
	q.isHold = true
	for i := range 20 {
		if r, err := q.Run(t.Context(), transfer.Target{}, Selection{DryRun: true}); err != nil || r.Found != count {
			t.Fatalf("scan %d found %d of %d messages: %v", i+1, r.Found, count, err)
		}
	}
}
