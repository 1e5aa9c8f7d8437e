package rmqtopology

import (
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/topologytest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

func TestArgumentsThatABrokerDoesNotCarryOut(t *testing.T) {
	t.Parallel()
	const fits = ""
	for _, test := range []struct {
		kind    topology.QueueType
		key     string
		value   any
		version string
		want    string
	}{
		{Quorum, ArgDelayedRetryType, "all", "4.2.6", "needs RabbitMQ 4.3 or later. This is a quorum queue on RabbitMQ 4.2.6, where the broker ignores it"},
		{Quorum, ArgDelayedRetryType, "all", "4.3.0", fits},
		{Quorum, ArgDelayedRetryType, "all", "5.0", fits},
		{Classic, ArgDelayedRetryMin, int64(1), "4.3.6", "needs a quorum queue"},
		{Classic, ArgDeliveryLimit, int64(5), "3.10.8", "needs a quorum queue"},
		{Quorum, ArgDeliveryLimit, int64(5), "3.10.8", fits},
		{Quorum, ArgDeliveryLimit, int64(-1), "3.13.7", "needs RabbitMQ 4.0 or later. This is a quorum queue on RabbitMQ 3.13.7, where the broker dead-letters or drops a message after a single delivery"},
		{Quorum, ArgDeliveryLimit, int64(-1), "4.0.5", fits},
		{Classic, ArgConsumerTimeout, int64(5), "3.11.0", "needs RabbitMQ 3.12 or later"},
		{Classic, ArgConsumerTimeout, int64(5), "4.2.0", fits},
		{Classic, ArgConsumerTimeout, int64(5), "4.3.0", "needs a quorum queue"},
		{Quorum, ArgConsumerTimeout, int64(5), "4.3.0", fits},
		{Quorum, ArgMaxPriority, int64(5), "4.3.6", "needs a classic queue"},
		{Classic, ArgMaxPriority, int64(5), "3.10.8", fits},
		{Classic, ArgDeadLetterStrategy, "at-least-once", "4.0.5", "needs a quorum queue"},
		{Quorum, ArgOverflow, "reject-publish-dlx", "4.0.5", "the broker ignores it and drops the oldest messages"},
		{Quorum, ArgOverflow, "reject-publish", "4.0.5", fits},
		{Classic, ArgOverflow, "reject-publish-dlx", "4.0.5", fits},
		{Quorum, "x-queue-mode", "lazy", "4.0.5", "needs a classic queue"},
		{Quorum, "x-quorum-target-group-size", int64(3), "3.10.8", "needs RabbitMQ 3.13 or later"},
		{Quorum, "x-anything", "else", "3.10.8", fits},
		{Quorum, ArgDelayedRetryType, "all", "unheard of", fits},
	} {
		t.Run(string(test.kind)+" "+test.key+" "+test.version, func(t *testing.T) {
			t.Parallel()
			err := Queue{Name: "orders", Type: test.kind, Arguments: topology.Arguments{test.key: test.value}}.CheckArguments(test.version)
			switch {
			case err == nil && test.want != fits:
				t.Errorf("no error, want %q", test.want)
			case err != nil && (test.want == fits || !strings.Contains(err.Error(), test.want) || !strings.Contains(err.Error(), `of queue "orders"`)):
				t.Errorf("got %v, want %q", err, test.want)
			}
		})
	}
}

func TestMoreReplicasThanNodes(t *testing.T) {
	t.Parallel()
	for _, key := range []string{ArgQuorumGroupSize, ArgQuorumTargetSize} {
		q := Queue{Name: "orders", Type: Quorum, Arguments: topology.Arguments{key: int64(5)}}
		policy := []Policy{{Name: "more", Pattern: "^orders$", ApplyTo: "queues", Definition: topology.Arguments{policyTargetSize: int64(5)}}}
		for nodes, refused := range map[int]bool{0: false, 1: true, 3: true, 5: false, 7: false} {
			if err := q.CheckReplicas(nodes); (err != nil) != refused {
				t.Errorf("%s with %d nodes: %v", key, nodes, err)
			}
			if err := q.ReplicaHazards(policy, "", nodes); (err != nil) != refused {
				t.Errorf("a policy with %d nodes: %v", nodes, err)
			}
		}
		if err := q.CheckReplicas(1); !strings.Contains(err.Error(), key+` = 5 of queue "orders": the cluster has 1 node,`) {
			t.Errorf("got %v", err)
		}
		const want = `size is 3. Policy "more" sets target-group-size to 5.`
		if err := q.ReplicaHazards(policy, "", 3); !strings.Contains(err[0].Problem(), want) {
			t.Errorf("got %v", err)
		}
		q.Type = Classic // which has no replicas
		if q.CheckReplicas(1) != nil || q.ReplicaHazards(policy, "", 1) != nil {
			t.Error("a classic queue is refused")
		}
	}
}

// TestContractFitsEveryBroker: no convention computes an argument that any supported broker does not carry out.
func TestContractFitsEveryBroker(t *testing.T) {
	t.Parallel()
	for _, convention := range topology.Conventions() {
		spec := Spec{Identity: Identity{Topic: "orders", Convention: convention}, DeadLetterQueue: Identity{Topic: "orders", Convention: convention}.DeadLetterQueueName()}
		objects, err := spec.Build()
		if err != nil {
			t.Fatal(err)
		}
		for _, q := range objects.Queues {
			for _, version := range []string{"3.10.8", "4.0.5", "4.3.6"} {
				if err := q.CheckArguments(version); err != nil {
					t.Errorf("%s on %s: %v", convention, version, err)
				}
			}
		}
	}
}

func TestCheckVersion(t *testing.T) {
	t.Parallel()
	delayed := plain(t, topology.Redeliver)
	brokerDelayed(&delayed)
	for _, version := range []string{"4.3.0", "4.3", "4.10.1", "5.0.0", "4.3.0-rc.1"} {
		if err := delayed.CheckVersion(version); err != nil {
			t.Errorf("%s: %v", version, err)
		}
	}
	for _, version := range []string{"3.10.8", "3.13.7", "4.2.6", "4.0.5", "4", "", "next", "4.x.1"} {
		topologytest.ExpectError(t, delayed.CheckVersion(version), `"broker_delayed"`, `topic "orders"`, "4.3 or later",
			"is "+version, `"in_place"`, `"republish" or "hybrid"`)
	}
	if err := plain(t, topology.Redeliver).CheckVersion("3.10.8"); err != nil {
		t.Errorf("another strategy: %v", err)
	}
}

func TestCheckExchangeTypes(t *testing.T) {
	t.Parallel()
	s := plain(t, topology.Shove)
	if err := s.CheckExchangeTypes(nil); err != nil {
		t.Errorf("a topic without shards: %v", err)
	}
	sequenced(&s)
	if err := s.CheckExchangeTypes([]string{"direct", "x-consistent-hash"}); err != nil {
		t.Errorf("the plugin is there: %v", err)
	}
	topologytest.ExpectError(t, s.CheckExchangeTypes([]string{"direct"}), `topic "orders"`, "2 shards",
		`"x-consistent-hash"`, "rabbitmq-plugins enable rabbitmq_consistent_hash_exchange")
}

// A queue of dead letters that is bounded drops some, unless it has somewhere to send them, or refuses them to a queue
// that keeps what is refused.
func TestDropping(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		convention topology.Convention
		args       topology.Arguments
		want       string
	}{
		"nothing": {topology.Redeliver, topology.Arguments{"x-queue-leader-locator": "balanced"}, "[]"},
		"all of them": {
			topology.Shove,
			topology.Arguments{ArgMaxLength: int64(5), ArgMaxLengthBytes: int64(5), ArgMessageTTL: int64(5)},
			`["x-max-length","x-max-length-bytes","x-message-ttl"]`,
		},
		"an archive": {
			topology.Redeliver,
			topology.Arguments{ArgMessageTTL: int64(5), ArgMaxLength: int64(5), ArgDeadLetterExchange: "archive"},
			"[]",
		},
		"refused and kept": {
			topology.Redeliver,
			topology.Arguments{ArgMaxLength: int64(5), ArgOverflow: "reject-publish", ArgMessageTTL: int64(5)},
			`["x-message-ttl"]`,
		},
		"refused and lost": {
			topology.Shove,
			topology.Arguments{ArgMaxLength: int64(5), ArgOverflow: "reject-publish"},
			`["x-max-length"]`,
		},
		"the oldest are driven": {
			topology.Redeliver,
			topology.Arguments{ArgMaxLength: int64(5), ArgOverflow: "drop-head"},
			`["x-max-length"]`,
		},
	} {
		if got := topology.CanonicalJSON(append([]string{}, LossyArguments(tc.convention, tc.args)...)); got != tc.want {
			t.Errorf("%s: %s, want %s", name, got, tc.want)
		}
	}
}

func TestAtLeast(t *testing.T) {
	t.Parallel()
	for have, want := range map[string]bool{
		"3.10.8": false, "3.13.7": false, "4.0.5": false, "4.2.6": false,
		"4.3.0": true, "4.3.6": true, "4.10.0": true, "5.0.0": true, "4.3": true,
		"4.3.0-rc.1": true, "": false, "x": false,
	} {
		if got := AtLeast(have, "4.3"); got != want {
			t.Errorf("%q: %v", have, got)
		}
	}
}
