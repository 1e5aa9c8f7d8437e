package redis_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/redistest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testnet"
)

// Two exporters know only the machine that is cut off. One has a manifest, and one discovers the topic.
func TestExporterFollowsTheMajority(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		url string
		add func(*redistest.Server, testing.TB, []*testnet.Host) []*redistest.Machine
	}{
		"Sentinel": {"redis+sentinel://%s/" + redistest.MasterName, (*redistest.Server).AddSentinels},
		"Cluster":  {"redis://%s", (*redistest.Server).AddShards},
	} {
		t.Run(name, func(t *testing.T) {
			hosts := testnet.Hosts(t, 3)
			f := setup(t, redistest.Options{Cluster: !strings.Contains(test.url, "sentinel"), Host: hosts[0]})
			machines := test.add(f.server, t, hosts)
			f.SetUser(f.server.URL(), fmt.Sprintf(test.url, machines[0].Entry), redisadmin.EnvName)
			withManifest, discovering := f.Listen("orders.json"), f.Listen("--redis")
			withManifest.AwaitBacklog("orders", 0, 0)
			discovering.AwaitBacklog("orders", 0, 0)
			leftAt := time.Now()
			f.Must(machines[0].Partition())
			if !slices.ContainsFunc(machines[1:], func(m *redistest.Machine) bool {
				client := m.Client()
				defer client.Close()
				return client.Do(t.Context(), "xadd", "orders", "*", "payload", "a").Err() == nil
			}) {
				t.Fatal("no replica was promoted")
			}
			withManifest.AwaitBacklog("orders", 1, 1)
			discovering.AwaitBacklog("orders", 1, 1)
			t.Logf("the exporters had the new count after %.1f s", time.Since(leftAt).Seconds())
		})
	}
}
