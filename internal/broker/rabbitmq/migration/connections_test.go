package migration

import (
	"net/http"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// TestConnectionLimit: a run is refused before it begins if it would run out of connections, and otherwise passes.
func TestConnectionLimit(t *testing.T) {
	t.Parallel()
	y := newYard(t, rmqtest.Shared(t), rmqtopology.Classic)
	ids := y.fill(10)
	limit := func(n int) Options {
		y.request(http.MethodPut, "vhost-limits/%s/max-connections", map[string]int{"value": n})
		return y.options()
	}
	o := limit(3)
	live, err := o.Client.Queue(t.Context(), y.vhost, "orders")
	testkit.Must(t, err)
	if err := Check(t.Context(), o, live); !IsRefusal(err) {
		t.Errorf("the plan's check says: %v", err)
	}
	y.refused(o, "more connections", "Raise the vhost's max-connections")
	o.Client.Close()

	o = limit(5) // the client's own for counting, the lock, and three more
	testkit.Must(t, Check(t.Context(), o, live))
	y.runTo(o)
	y.settled(y.after())
	y.exactly(y.deliveries(), ids, 0)
}
