package rmqtopology

import (
	"fmt"
	"math"
	"net/http"
	"net/url"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// TestLiveValuesOfExtraArguments: a value is refused exactly if the broker refuses it.
func TestLiveValuesOfExtraArguments(t *testing.T) {
	t.Parallel()
	b := rmqtest.Shared(t)
	vhost := rmqtest.VHost(t, b)
	days := func(n int64) int64 { return n * (24 * time.Hour).Milliseconds() }
	numbers := []any{int64(-1), int64(0), int64(1), days(14), days(90), days(3650), days(3650) + 1, int64(math.MaxInt64), 1.5, "1"}
	texts := []any{"drop-head", "reject-publish", "reject-publish-dlx", "client-local", "balanced", "random", "least-leaders", "elsewhere", "", true}
	tried := map[string][]any{
		ArgMessageTTL: numbers, ArgMaxLength: numbers, ArgMaxLengthBytes: numbers, "x-max-in-memory-length": numbers, "x-max-in-memory-bytes": numbers,
		ArgQuorumGroupSize: {int64(-1), int64(0), int64(1), "1"}, ArgSingleActiveConsumer: {true, false, "true", int64(1)},
		ArgOverflow: texts, ArgLeaderLocator: texts,
	}
	for key, row := range knownSettings {
		if row.value.isValid != nil && len(tried[key]) == 0 {
			t.Errorf("no value of %s to try", key)
		}
	}
	for key, values := range tried {
		for _, value := range values {
			args := topology.Arguments{key: value}
			spec := Spec{Extra: map[topology.Role]topology.Arguments{topology.RoleDeadLetter: args}}
			_, refused := spec.extraArguments(topology.RoleDeadLetter)
			name := fmt.Sprintf("%s %v", key, value)
			status, answer := rmqtest.Request(t, b, http.MethodPut, "/api/queues/"+url.PathEscape(vhost)+"/"+url.PathEscape(name),
				map[string]any{"durable": true, "arguments": topology.Arguments{ArgQueueType: string(Quorum), key: value}})
			if (status == http.StatusBadRequest) != (refused != nil) {
				t.Errorf("%s = %#v on RabbitMQ %s: %d %s; validation says %v", key, value, b.Version(), status, answer, refused)
			}
		}
	}
}
