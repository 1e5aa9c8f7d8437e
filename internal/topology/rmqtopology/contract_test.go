package rmqtopology

import (
	"bytes"
	"encoding/json"
	"path/filepath"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/topologytest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// contractFile is a golden file of testdata/contract: what one convention
// computes for some specs, complete.
type contractFile struct {
	Convention topology.Convention `json:"convention"`
	Cases      []contractCase      `json:"cases"`
}

type contractCase struct {
	Name      string             `json:"name"`
	Spec      contractSpec       `json:"spec"`
	Exchanges []contractExchange `json:"exchanges"`
	Queues    []contractQueue    `json:"queues"`
	Bindings  []contractBinding  `json:"bindings"`
	Manifest  json.RawMessage    `json:"manifest"`
}

type contractSpec struct {
	Topic            string                               `json:"topic"`
	ConsumerGroup    string                               `json:"consumer_group,omitempty"`
	VHost            string                               `json:"vhost,omitempty"`
	QueueType        topology.QueueType                   `json:"queue_type,omitempty"`
	DeadLetterQueue  string                               `json:"dead_letter_queue,omitempty"`
	ParkedQueue      string                               `json:"parked_queue,omitempty"`
	AllowMessageLoss bool                                 `json:"allow_message_loss,omitempty"`
	Sequenced        bool                                 `json:"sequenced,omitempty"`
	SequenceShards   int                                  `json:"sequence_shards,omitempty"`
	HoldDelays       []topology.Duration                  `json:"hold_delays,omitempty"`
	JitterShards     int                                  `json:"jitter_shards,omitempty"`
	JitterFactor     float64                              `json:"jitter_factor,omitempty"`
	DeliveryLimit    int                                  `json:"delivery_limit,omitempty"`
	MaxPriority      *int                                 `json:"max_priority,omitempty"`
	Retry            contractRetry                        `json:"retry"`
	Park             topology.ParkMode                    `json:"park,omitempty"`
	Bindings         []contractBinding                    `json:"bindings,omitempty"`
	Extra            map[topology.Role]topology.Arguments `json:"extra_arguments,omitempty"`
}

type contractRetry struct {
	Strategy         topology.Strategy   `json:"strategy,omitempty"`
	MaxRetries       int                 `json:"max_retries"`
	Delays           []topology.Duration `json:"delays,omitempty"`
	LastDelayRepeats bool                `json:"last_delay_repeats,omitempty"`
	DelayMin         topology.Duration   `json:"delay_min,omitempty"`
	DelayMax         topology.Duration   `json:"delay_max,omitempty"`
	HoldFrom         topology.Duration   `json:"hold_from,omitempty"`
	GiveUpAfter      topology.Duration   `json:"give_up_after,omitempty"`
	Jitter           float64             `json:"jitter,omitempty"`
}

type contractExchange struct {
	Name    string `json:"name"`
	Type    string `json:"type"`
	Durable bool   `json:"durable"`
	Shared  bool   `json:"shared"`
}

type contractQueue struct {
	Role      topology.Role      `json:"role"`
	Name      string             `json:"name"`
	Type      topology.QueueType `json:"type"`
	Durable   bool               `json:"durable"`
	Arguments topology.Arguments `json:"arguments"`
}

type contractBinding struct {
	Exchange   string             `json:"exchange"`
	Queue      string             `json:"queue,omitempty"`
	ToExchange string             `json:"to_exchange,omitempty"`
	RoutingKey string             `json:"routing_key"`
	Arguments  topology.Arguments `json:"arguments,omitempty"`
}

func (cs contractSpec) spec(c topology.Convention) Spec {
	s := Spec{
		Identity:  Identity{Topic: cs.Topic, Convention: c, ConsumerGroup: cs.ConsumerGroup, VHost: cs.VHost},
		QueueType: cs.QueueType, DeadLetterQueue: cs.DeadLetterQueue, ParkedQueue: cs.ParkedQueue, AllowMessageLoss: cs.AllowMessageLoss,
		HoldDelays: plainDurations(cs.HoldDelays), JitterShards: cs.JitterShards, JitterFactor: cs.JitterFactor,
		Sequenced: cs.Sequenced, SequenceShards: cs.SequenceShards,
		DeliveryLimit: cs.DeliveryLimit, MaxPriority: cs.MaxPriority, Park: cs.Park, Extra: cs.Extra,
		Retry: topology.RetryPolicy{
			Strategy: cs.Retry.Strategy, MaxRetries: cs.Retry.MaxRetries, Delays: plainDurations(cs.Retry.Delays),
			LastDelayRepeats: cs.Retry.LastDelayRepeats, DelayMin: time.Duration(cs.Retry.DelayMin), DelayMax: time.Duration(cs.Retry.DelayMax),
			HoldFrom: time.Duration(cs.Retry.HoldFrom), GiveUpAfter: time.Duration(cs.Retry.GiveUpAfter), Jitter: cs.Retry.Jitter,
		},
	}
	for _, b := range cs.Bindings {
		s.Bindings = append(s.Bindings, Binding{Source: b.Exchange, RoutingKey: b.RoutingKey, Arguments: b.Arguments})
	}
	return s
}

func plainDurations(list []topology.Duration) []time.Duration {
	var out []time.Duration
	for _, d := range list {
		out = append(out, time.Duration(d))
	}
	return out
}

// TestContract compares everything that is computed with the golden files:
// "go test ./internal/topology/rmqtopology -run Contract -update" writes them anew, and
// every line that then differs is a change of the contract.
func TestContract(t *testing.T) {
	t.Parallel()
	for _, c := range topology.Conventions() {
		t.Run(string(c), func(t *testing.T) {
			t.Parallel()
			file := contractFile{Convention: c, Cases: contractCases(c)}
			for i := range file.Cases {
				compute(t, c, &file.Cases[i])
			}
			var text bytes.Buffer
			enc := json.NewEncoder(&text)
			enc.SetEscapeHTML(false)
			enc.SetIndent("", "  ")
			if err := enc.Encode(file); err != nil {
				t.Fatal(err)
			}
			topologytest.Golden(t, filepath.Join("..", "testdata", "contract", string(c)+".json"), text.Bytes())
		})
	}
}

func compute(t *testing.T, c topology.Convention, tc *contractCase) {
	t.Helper()
	s := tc.Spec.spec(c)
	objects, err := s.Build()
	if err != nil {
		t.Fatalf("%s: %v", tc.Name, err)
	}
	m := manifestOf(t, s)
	if back, err := own.Decode(m.Encode()); err != nil || !bytes.Equal(back.Encode(), m.Encode()) {
		t.Errorf("%s: the manifest does not read back as it was written: %v", tc.Name, err)
	}
	tc.Exchanges, tc.Queues, tc.Bindings = []contractExchange{}, []contractQueue{}, []contractBinding{}
	for _, e := range objects.Exchanges {
		tc.Exchanges = append(tc.Exchanges, contractExchange{e.Name, e.Type, true, e.Shared})
	}
	for _, q := range objects.Queues {
		tc.Queues = append(tc.Queues, contractQueue{q.Role, q.Name, q.Type, true, q.Arguments})
	}
	for _, b := range objects.Bindings {
		binding := contractBinding{Exchange: b.Source, Queue: b.Destination, RoutingKey: b.RoutingKey, Arguments: b.Arguments}
		if b.DestinationType == BindingToExchange {
			binding.Queue, binding.ToExchange = "", b.Destination
		}
		tc.Bindings = append(tc.Bindings, binding)
	}
	tc.Manifest = m.Encode()
}
