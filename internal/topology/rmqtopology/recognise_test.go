package rmqtopology

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// liveOf are queues as a broker shows them.
func liveOf(t *testing.T, specs ...Spec) []Queue {
	t.Helper()
	var queues []Queue
	for _, s := range specs {
		objects, err := s.Build()
		if err != nil {
			t.Fatal(err)
		}
		for _, q := range objects.Queues {
			queues = append(queues, Queue{Name: q.Name, Arguments: q.Arguments})
		}
	}
	return queues
}

func TestRecogniseTopics(t *testing.T) {
	t.Parallel()
	retry := topology.RetryPolicy{MaxRetries: 2, LastDelayRepeats: true}
	spec := func(c topology.Convention, topic string, change func(*Spec)) Spec {
		s := Spec{Identity: Identity{Topic: topic, Convention: c}, HoldDelays: []time.Duration{time.Second, time.Minute}, Retry: retry}
		s.DeadLetterQueue, s.ParkedQueue = s.DeadLetterQueueName(), s.ParkedQueueName()
		if change != nil {
			change(&s)
		}
		return s
	}
	text := func(found []Recognised) []string {
		var out []string
		for _, r := range found {
			out = append(out, fmt.Sprintf("%s work=%v shards=%d dead=%s parked=%s ladder=%v", r.Topic, r.WorkQueue, r.Shards, r.DeadLetterQueue, r.ParkedQueue, r.Ladder))
		}
		return out
	}
	strangers := []Queue{{Name: "plain"}, {Name: "amq.gen-x"}, {Name: "x", Arguments: topology.Arguments{ArgMessageTTL: int64(5)}}}
	for name, test := range map[string]struct {
		like   Identity
		queues []Queue
		want   []string
	}{
		"redeliver": {
			Identity{Convention: topology.Redeliver},
			liveOf(t, spec(topology.Redeliver, "orders", nil), spec(topology.Redeliver, "a-b", func(s *Spec) { s.HoldDelays, s.Retry.MaxRetries, s.ParkedQueue = nil, 0, "" })),
			[]string{"a-b work=true shards=0 dead=a-b-dlq parked= ladder=false", "orders work=true shards=0 dead=orders-dlq parked=orders-parked ladder=true"},
		},
		"a part alone": {
			Identity{Convention: topology.Redeliver},
			[]Queue{{Name: "lost-dlq"}, {Name: "odd-parked"}},
			[]string{"lost work=false shards=0 dead=lost-dlq parked= ladder=false", "odd work=false shards=0 dead= parked=odd-parked ladder=false"},
		},
		"a dead-letter queue of another name": {
			Identity{Convention: topology.Shove},
			liveOf(t, spec(topology.Shove, "orders", func(s *Spec) { s.DeadLetterQueue = "graveyard" })),
			[]string{"orders work=true shards=0 dead=graveyard parked= ladder=true"},
		},
		"a consumer group": {
			Identity{Convention: topology.Shove, ConsumerGroup: "eu"},
			liveOf(t, spec(topology.Shove, "orders", func(s *Spec) { s.ConsumerGroup = "eu"; s.DeadLetterQueue = s.DeadLetterQueueName() })),
			[]string{"orders work=true shards=0 dead=orders-eu-dlq parked= ladder=true"},
		},
		"shards": {
			Identity{Convention: topology.Shove},
			liveOf(t, spec(topology.Shove, "ledger", func(s *Spec) { s.Sequenced, s.SequenceShards = true, 3 })),
			[]string{"ledger work=true shards=3 dead=ledger-dlq parked= ladder=true"},
		},
		"acemq":     {Identity{Convention: topology.AceMQ}, liveOf(t, spec(topology.AceMQ, "orders", nil)), []string{"orders work=true shards=0 dead=orders.dlq parked=orders.parked ladder=true"}},
		"rabbitkit": {Identity{Convention: topology.RabbitKit}, liveOf(t, spec(topology.RabbitKit, "orders", nil)), []string{"orders work=true shards=0 dead=orders.dlq parked= ladder=true"}},
		"queuey": {
			Identity{Convention: topology.Queuey},
			liveOf(t, spec(topology.Queuey, "orders", func(s *Spec) { s.HoldDelays, s.Retry.Delays = nil, s.HoldDelays })),
			[]string{"orders work=true shards=0 dead=orders.dead parked= ladder=false"},
		},
		"nothing of the convention's": {Identity{Convention: topology.Queuey}, liveOf(t, spec(topology.Redeliver, "orders", nil)), nil},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if got := text(RecogniseTopics(test.like, append(test.queues, strangers...))); !slices.Equal(got, test.want) {
				t.Errorf("recognised\n%q, want\n%q", got, test.want)
			}
		})
	}
}

func TestUnrecognised(t *testing.T) {
	t.Parallel()
	id := Identity{Topic: "orders", Convention: topology.RabbitKit}
	hold := func(n int, ttl int64) Queue {
		return Queue{Name: fmt.Sprintf("orders.retry.%d", n), Arguments: topology.Arguments{ArgMessageTTL: ttl, ArgDeadLetterKey: "orders"}}
	}
	queues := []Queue{hold(1, 1000), hold(3, 3000), hold(4, 4000), {Name: "orders.dlq"}, {Name: "other.retry.2", Arguments: topology.Arguments{ArgMessageTTL: int64(2), ArgDeadLetterKey: "other"}}}
	refs, _ := id.RecogniseLadder(queues)
	if got, want := id.Unrecognised(queues, refs), []string{"orders.retry.3", "orders.retry.4"}; !slices.Equal(got, want) {
		t.Errorf("left out %q, want %q", got, want)
	}
	whole := slices.Concat(queues, []Queue{hold(2, 2000)})
	refs, _ = id.RecogniseLadder(whole)
	if got := id.Unrecognised(whole, refs); got != nil {
		t.Errorf("left out %q of a whole ladder", got)
	}
}

func TestGuessIdentity(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		role       topology.Role
		queue      string
		arguments  topology.Arguments
		topic      string
		convention topology.Convention
	}{
		"redeliver dead letters": {topology.RoleDeadLetter, "orders-dlq", topology.Arguments{ArgQueueType: "quorum", ArgDeliveryLimit: int64(1000000)}, "orders", topology.Redeliver},
		"shove dead letters":     {topology.RoleDeadLetter, "orders-dlq", nil, "orders", topology.Shove},
		"a quorum queue":         {topology.RoleDeadLetter, "orders-dlq", topology.Arguments{ArgQueueType: "quorum"}, "orders", topology.Redeliver},
		"queuey dead letters":    {topology.RoleDeadLetter, "orders.dead", nil, "orders", topology.Queuey},
		"parked":                 {topology.RoleParked, "orders.parked", nil, "orders", topology.AceMQ},
		"redeliver topic": {
			topology.RoleWork, "orders", topology.Arguments{ArgQueueType: "quorum", ArgDeadLetterExchange: "orders-retry", ArgDeadLetterKey: "orders-dlq"}, "orders", topology.Redeliver,
		},
		"shove topic":     {topology.RoleWork, "orders", topology.Arguments{ArgDeadLetterExchange: "", ArgDeadLetterKey: "orders-dlq"}, "orders", topology.Shove},
		"acemq topic":     {topology.RoleWork, "orders", topology.Arguments{ArgQueueType: "quorum", ArgDeadLetterExchange: "acemq.dlx", ArgDeadLetterKey: "orders.dlq"}, "orders", topology.AceMQ},
		"rabbitkit topic": {topology.RoleWork, "orders", topology.Arguments{ArgQueueType: "quorum", ArgDeadLetterExchange: "", ArgDeadLetterKey: "orders.dlq"}, "orders", topology.RabbitKit},
		"queuey topic":    {topology.RoleWork, "orders", topology.Arguments{ArgMaxPriority: int64(10)}, "orders", topology.Queuey},
		"nobody's":        {topology.RoleDeadLetter, "graveyard", nil, "", ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			id, ok := GuessIdentity(test.role, "v", test.queue, test.arguments)
			if ok != (test.topic != "") || id.Topic != test.topic || id.Convention != test.convention || ok && id.VHost != "v" {
				t.Errorf("guessed %+v, %v; want topic %q under %q", id, ok, test.topic, test.convention)
			}
		})
	}
}
