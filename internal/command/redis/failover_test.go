package redis_test

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/redistest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testnet"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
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

// withSentinel gives the server a replica and a sentinel, and lets the command use them as a user with these rules.
func (f *fixture) withSentinel(rules string) (replica *redistest.Server, failover func()) {
	f.T.Helper()
	_, err := f.server.SetUser(f.T.Context(), "oncall", rules)
	f.Must(err)
	replica = f.server.NewReplica(f.T, redistest.Options{})
	sentinel, failover := f.server.NewSentinel(f.T, "")
	f.SetUser("redis://oncall:"+f.server.Password()+"@"+f.server.Address(),
		"redis+sentinel://"+sentinel+"/"+redistest.MasterName, redisadmin.EnvName)
	return replica, failover
}

func (f *fixture) operatorRules() string {
	grant, err := redistopology.Broker.Grant(f.m, topology.AccessOperator)
	f.Must(err)
	return grant.Rules
}

func TestReplayCountsOnlyWhatSurvivesAFailover(t *testing.T) {
	t.Parallel()
	f := setup(t, redistest.Options{})
	f.dead(dlq, "orders", slices.Repeat([]string{"a"}, 3000)...)
	replica, failover := f.withSentinel(redistopology.WithWait(f.operatorRules()))

	var output bytes.Buffer
	replay := f.Command("dlq replay orders.json --yes --rate 200")
	replay.Stdout, replay.Stderr = &output, &output
	f.Must(replay.Start())
	testkit.WaitFor(t, func() (bool, string) { return len(f.stored("orders")) > 0, "the replay has not begun" })
	failover()
	_ = replay.Wait() // it may stop at the failover

	f.conn = replica.Connect(t)
	match := regexp.MustCompile(`(\d+) replayed`).FindStringSubmatch(output.String())
	if match == nil {
		t.Fatal(&output)
	}
	if replayed, _ := strconv.Atoi(match[1]); replayed > len(f.stored("orders")) {
		t.Errorf("the new master has %d messages: %s", len(f.stored("orders")), &output)
	}
}

func TestCommandsWithoutWait(t *testing.T) {
	t.Parallel()
	f := setup(t, redistest.Options{})
	f.dead(dlq, "orders", "a", "b", "c")
	f.withSentinel(f.operatorRules())

	f.Run("dlq export orders.json saved.jsonl", 0)
	for _, line := range []string{
		"dlq replay orders.json --limit 2 --yes", "dlq purge orders.json --yes", "dlq import orders.json saved.jsonl",
		"publish orders.json --body b",
	} {
		if output := f.Run(line, 0); strings.Count(output, "+wait") != 1 {
			t.Errorf("%s: %s", line, output)
		}
	}
}
