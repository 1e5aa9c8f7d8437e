package migration

import (
	"encoding/json"
	"fmt"
	"net/http"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

func TestOnlyTightPoliciesRefuse(t *testing.T) {
	t.Parallel()
	y := newYard(t, rmqtest.Shared(t), rmqtopology.Quorum)
	y.subscribe("orders")
	for key, limits := range map[string][2]int{
		"max-length": {10, 8_000_000}, "max-length-bytes": {1000, 1 << 30}, "message-ttl": {5000, 600_000},
		"expires": {60_000, 28 * 86_400_000}, "delivery-limit": {1, 20},
	} {
		for i, limit := range limits {
			y.request(http.MethodPut, "operator-policies/%s/host", json.RawMessage(
				fmt.Sprintf(`{"pattern": ".*", "apply-to": "queues", "definition": {%q: %d}}`, key, limit)))
			o := y.options()
			live, err := o.Client.Queue(t.Context(), y.vhost, "orders")
			testkit.Must(t, err)
			if err := Check(t.Context(), o, live); IsRefusal(err) != (i == 0) || i > 0 && err != nil {
				t.Errorf("%s = %d: got %v", key, limit, err)
			}
		}
	}
}
