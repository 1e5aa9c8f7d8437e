package kafka_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/commandtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/kafkatest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
)

// The broker that leaves leads a partition, and coordinates the group. One exporter starts before that, and one after.
func TestExporterFollowsTheMajority(t *testing.T) {
	for name, leave := range map[string]func(*kafkatest.Cluster, int32) error{
		"partitioned": (*kafkatest.Cluster).Partition, "frozen": (*kafkatest.Cluster).Freeze,
	} {
		t.Run(name, func(t *testing.T) {
			cluster := kafkatest.New(t, kafkatest.Options{Nodes: 3, Partitionable: true})
			f := setupOn(t, cluster, func(s *kafkatopology.Spec) { s.Partitions = 3 })
			fillAll := func() {
				for p := range int32(3) {
					f.fill("@", p, 10, "good", 0)
				}
			}
			fillAll()
			early := f.Listen("orders.json")
			early.AwaitBacklog(f.name, 30, 30)
			coordinator := f.adm.FindGroupCoordinators(t.Context(), f.spec.Group())[f.spec.Group()]
			f.Must(coordinator.Err)
			leftAt := time.Now()
			f.Must(leave(cluster, coordinator.NodeID))
			f.client, f.adm = cluster.Admin(t, kgo.RecordPartitioner(kgo.ManualPartitioner()))
			fillAll()
			f.commit(f.spec.Group(), "@", 5)
			exporters := []*commandtest.Exporter{early, f.Listen("orders.json")}
			lastWrongAt := time.Now()
			testkit.WaitFor(t, func() (bool, string) {
				var answers []string
				for _, e := range exporters {
					answers = append(answers, f.Get("http://"+e.Address+"/backlog/"+f.name))
					if !strings.HasPrefix(answers[len(answers)-1], `200 {"backlog":55,`) {
						lastWrongAt = time.Now()
					}
				}
				return time.Since(lastWrongAt) > 15*time.Second, fmt.Sprint(answers)
			})
			took := lastWrongAt.Sub(leftAt)
			if t.Logf("the backlog was right after %.1f s", took.Seconds()); took > time.Minute {
				t.Error("that is too late")
			}
		})
	}
}
