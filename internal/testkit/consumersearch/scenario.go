package consumersearch

import (
	"cmp"
	"slices"
	"time"

	"pgregory.net/rapid"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/redelivertest"
)

// Scenario is a topic, its messages, and the faults that hit its consumers. Consumers have the default settings,
// apart from WorkersPerKey.
type Scenario struct {
	// Version is the RabbitMQ version. It is empty for other brokers.
	Version   string
	Topic     redelivertest.Topic
	Instances int
	Bursts    []Burst
	Faults    []Fault
	// ScaleAt is when the instances after the first one start.
	ScaleAt time.Duration
	// DeliveryLimit, if set, replaces the default limit of a simulated quorum queue.
	DeliveryLimit int64
	// RoundTrip is the distance between the consumers and the broker.
	RoundTrip time.Duration
	// WorkersPerKey, if set, limits the calls for each kind of message.
	WorkersPerKey int
}

// Kind selects the handler's behaviour for a message.
type Kind string

// The kinds.
const (
	Healthy Kind = "healthy"
	// Flaky makes the handler return Retry for the first [Burst.Times] calls, and then Ack. The kinds Asks and Defers
	// return RetryAfter and DeferFor instead of Retry, with [Burst.Delay].
	Flaky  Kind = "flaky"
	Asks   Kind = "asks"
	Defers Kind = "defers"
	// Bad always fails, and Invalid is rejected.
	Bad     Kind = "bad"
	Invalid Kind = "invalid"
	// Ignored is acked even in an outage, like an event of a type that the handler does not know.
	Ignored Kind = "ignored"
	// Crashes kills the process.
	Crashes Kind = "crashes"
	// Hangs blocks the handler until its context is cancelled. The kind Deaf also ignores the cancellation.
	Hangs Kind = "hangs"
	Deaf  Kind = "deaf"
)

// Burst is a group of messages of one kind that are published together.
type Burst struct {
	At   time.Duration
	N    int
	Kind Kind
	// HandlerTime is the duration of a handler call. Size is the size of a body in bytes.
	HandlerTime time.Duration
	Size        int
	Times       int
	Delay       time.Duration
	// Key is the ordering key of all messages of the burst. If it is empty, each message has its own key.
	Key string
}

// FaultKind is a type of event that disturbs consumers.
type FaultKind string

// The faults.
const (
	// Deploy restarts each instance in turn.
	Deploy     FaultKind = "deploy"
	Kill       FaultKind = "kill"
	Disconnect FaultKind = "disconnect"
	// Outage makes every valid message fail for a time.
	Outage FaultKind = "outage"
	// Edit changes the topic's delays, so that the hold queues in the consumers' manifest are gone.
	Edit FaultKind = "edit"
)

// Fault is one event that disturbs consumers, at the time At after the start of the run.
type Fault struct {
	At       time.Duration
	Kind     FaultKind
	Instance int
	Duration time.Duration
}

// Scale holds the values that scenarios draw from.
type Scale struct {
	HandlerTimes, StartTimes, Delays, Outages []time.Duration
	Counts                                    []int
	// Backlog is a number of messages under which the window grows.
	Backlog int
	// Waiting is a number of retries that wait through a deploy or a lost connection, and WaitingCall the time of each
	// of their calls.
	Waiting     int
	WaitingCall time.Duration
	// Tiers are the topic's retry delays. Lease is the time after which an unacked message can be redelivered: the
	// lease on Redis, ack_wait on NATS, or the visibility timeout on SQS.
	Tiers []time.Duration
	Lease time.Duration
	// Virtual allows the cases that take too long on a real clock: hanging handlers and large bodies.
	Virtual bool
}

const ms = time.Millisecond

// Simulated returns the values for scenarios on a virtual clock.
func Simulated() Scale {
	return Scale{
		HandlerTimes: []time.Duration{ms, 20 * ms, 300 * ms, 2 * time.Second, 15 * time.Second, 3 * time.Minute},
		StartTimes:   []time.Duration{0, time.Second, 7 * time.Second, 40 * time.Second, 3 * time.Minute, 15 * time.Minute},
		Delays:       []time.Duration{2 * time.Second, time.Minute, 15 * time.Minute},
		Outages:      []time.Duration{3 * time.Second, time.Minute, 20 * time.Minute},
		Counts:       []int{1, 5, 30, 100, 600},
		Backlog:      3000,
		Waiting:      3000,
		WaitingCall:  100 * ms,
		Tiers:        []time.Duration{5 * time.Second, 30 * time.Second, 2 * time.Minute},
		Virtual:      true,
	}
}

// Real returns the smaller values for scenarios on a real broker.
func Real() Scale {
	return Scale{
		HandlerTimes: []time.Duration{ms, 20 * ms, 300 * ms},
		StartTimes:   []time.Duration{0, 500 * ms, 2 * time.Second, 4 * time.Second},
		Delays:       []time.Duration{time.Second, 2 * time.Second},
		Outages:      []time.Duration{time.Second, 4 * time.Second},
		Counts:       []int{1, 5, 30, 100},
		Backlog:      2000,
		Waiting:      1000,
		WaitingCall:  ms,
		Tiers:        []time.Duration{time.Second, 2 * time.Second},
		Lease:        5 * time.Second,
	}
}

// Generator draws scenarios for a broker. versions lists the RabbitMQ versions to draw from.
func Generator(scale Scale, broker string, versions ...string) *rapid.Generator[Scenario] {
	return rapid.Custom(func(t *rapid.T) Scenario {
		s := Scenario{
			Topic: redelivertest.Topic{
				Broker: broker, MaxRetries: pick(t, 3, 10, 1, redeliver.NoRetries), Delays: scale.Tiers, VisibilityTimeout: scale.Lease,
			},
			Instances: pick(t, 1, 2, 4),
		}
		if len(versions) > 0 {
			s.Version = pick(t, versions...)
			s.drawStrategy(t)
		}
		for range pick(t, 1, 2, 3, 4) {
			s.Bursts = append(s.Bursts, s.drawBurst(t, scale))
		}
		for range pick(t, 0, 1, 2, 3) {
			s.Faults = append(s.Faults, Fault{
				At: pick(t, scale.StartTimes...), Kind: pick(t, Deploy, Kill, Disconnect, Outage),
				Instance: pick(t, 0, 1, 2, 3) % s.Instances, Duration: pick(t, scale.Outages...),
			})
		}
		if broker == "sqs" {
			s.Topic.DeadLetterVia = pick(t, "redrive", "send")
		}
		if broker == "kafka" && s.Topic.MaxRetries != redeliver.NoRetries {
			s.Topic.Strategy = pick(t, "in_place", "in_place", "republish")
		}
		if pick(t, true, true, false) {
			s.drawOrdinaryDay(t, scale)
		}
		if pick(t, true, false, false) {
			s.drawDistance(t, scale)
		}
		if pick(t, true, false, false, false, false, false, false, false) {
			s.drawIncident(t, scale)
		}
		return s
	})
}

// drawDistance moves the broker away. It may put a quick backlog before the first burst, so that the burst and the
// first fault meet a boosted window.
func (s *Scenario) drawDistance(t *rapid.T, scale Scale) {
	s.RoundTrip = pick(t, 2*ms, 20*ms, 60*ms)
	if s.Topic.Sequenced || s.Topic.Strategy == "broker_delayed" || s.maxRetries() == 0 || pick(t, true, false) {
		return
	}

	backlog := Burst{At: s.Bursts[0].At, N: scale.Backlog, Kind: Healthy, HandlerTime: ms}
	s.Bursts = append([]Burst{backlog}, s.Bursts...)
	if len(s.Faults) > 0 {
		s.Faults[0].At = backlog.At + pick(t, 300*ms, 500*ms)
	}
}

// drawIncident replaces the bursts and faults. Either thousands of retries wait through deploys and lost connections,
// or an outage has stray acks.
func (s *Scenario) drawIncident(t *rapid.T, scale Scale) {
	if s.Topic.Sequenced || s.maxRetries() == 0 {
		return
	}
	s.Instances = pick(t, 1, s.Instances)
	if s.Topic.QueueType == "quorum" && pick(t, true, true, false) {
		s.Topic = redelivertest.Topic{
			Broker: s.Topic.Broker, QueueType: "quorum", Strategy: "in_place",
			MaxRetries: s.Topic.MaxRetries, Delays: scale.Tiers, VisibilityTimeout: scale.Lease,
		}
	}

	if pick(t, true, false, false) {
		outage := pick(t, scale.Outages...)
		s.Faults = []Fault{{Kind: Outage, Duration: outage}}
		s.Bursts = []Burst{{At: 100 * ms, N: 200 * s.Instances, Kind: Healthy, HandlerTime: ms}}
		for range pick(t, 1, 3) {
			at := outage / 10 * pick[time.Duration](t, 2, 5, 9)
			s.Bursts = append(s.Bursts, Burst{At: at, N: 1, Kind: Ignored, HandlerTime: ms})
		}
		return
	}

	// The faults come after the first calls, and before the longest delay ends.
	delay := slices.Max(scale.Delays)
	s.Bursts = []Burst{{N: scale.Waiting, Kind: Asks, Times: 2, Delay: delay, HandlerTime: scale.WaitingCall}}
	s.Faults = nil
	kind := pick(t, Deploy, Disconnect)
	for i := range pick[time.Duration](t, 1, 3) {
		at := delay / 5 * (i + 1)
		s.Faults = append(s.Faults, Fault{At: at, Kind: kind})
		s.Bursts = append(s.Bursts, Burst{At: at + time.Second, N: 1, Kind: Healthy, HandlerTime: ms})
	}
}

var canSequence = map[string]bool{"rabbitmq": true, "sqs": true, "kafka": true}

// drawOrdinaryDay makes crashing and hanging messages healthy, turns every fault into a Deploy or an Edit, and may
// start the other instances later.
func (s *Scenario) drawOrdinaryDay(t *rapid.T, scale Scale) {
	s.ScaleAt = pick(t, scale.StartTimes[:4]...)
	inPlace := cmp.Or(s.Topic.Strategy, "in_place") == "in_place" && s.Topic.QueueType != "classic"
	if scale.Virtual && inPlace && canSequence[s.Topic.Broker] {
		s.Topic.Sequenced = pick(t, true, false, false, false)
	}
	for i := range s.Bursts {
		b := &s.Bursts[i]
		if b.Kind == Crashes || b.Kind == Hangs || b.Kind == Deaf || b.Kind == Defers && s.Topic.Sequenced {
			b.Kind, b.N = Healthy, pick(t, scale.Counts...)
		}
	}
	for i := range s.Faults {
		s.Faults[i].Kind = pick(t, Deploy, Deploy, Edit)
	}
	if s.Topic.Sequenced && pick(t, true, false) {
		s.drawKeys(t)
	}
}

// drawKeys lets the messages of short bursts share two keys. A long burst would outlast the run on one key.
func (s *Scenario) drawKeys(t *rapid.T) {
	for i, b := range s.Bursts {
		if b.N <= 30 && b.HandlerTime < time.Minute {
			s.Bursts[i].Key = pick(t, "a", "b")
		}
	}
}

// pick draws each value about equally often. rapid's own choice prefers the first values.
func pick[T any](t *rapid.T, values ...T) T {
	// Multiplicative (Fibonacci) hashing spreads rapid's mostly small numbers evenly over the high bits.
	const mix = 0x9E3779B97F4A7C15
	n := (rapid.Uint64().Draw(t, "") + 1) * mix
	return values[(n>>33)%uint64(len(values))]
}

func (s *Scenario) drawStrategy(t *rapid.T) {
	topic := &s.Topic
	topic.QueueType = pick(t, "quorum", "quorum", "classic")
	defer func() {
		if topic.QueueType == "classic" && topic.Strategy != "dead_letter_loop" {
			topic.Convention = "shove"
		}
	}()
	if topic.MaxRetries == redeliver.NoRetries {
		return
	}
	topic.Strategy = pick(t, "in_place", "in_place", "republish", "hybrid", "broker_delayed", "dead_letter_loop")
	switch topic.Strategy {
	case "hybrid":
		topic.HoldFrom, topic.QueueType = topic.Delays[1], "quorum"
	case "dead_letter_loop":
		topic.Delays = topic.Delays[:1]
	case "broker_delayed":
		topic.QueueType = "quorum"
		if s.Version < "4.3" {
			topic.Strategy = "in_place"
			return
		}
		topic.DelayMin, topic.DelayMax, topic.Delays = topic.Delays[0], topic.Delays[len(topic.Delays)-1], nil
	}
}

func (s *Scenario) drawBurst(t *rapid.T, scale Scale) Burst {
	b := Burst{
		At: pick(t, scale.StartTimes...), N: pick(t, scale.Counts...), HandlerTime: pick(t, scale.HandlerTimes...),
		Kind: pick(t, Healthy, Healthy, Healthy, Flaky, Asks, Defers, Bad, Bad, Invalid, Crashes, Hangs, Deaf),
	}
	switch b.Kind {
	case Flaky, Asks, Defers:
		b.Times, b.Delay = pick(t, 1, 2), pick(t, scale.Delays...)
	case Crashes:
		b.N = 1
		// Use a rejected message instead on a classic queue. It counts no deliveries, so the crashes would never end.
		if s.Topic.QueueType == "classic" {
			b.Kind = Invalid
		}
	case Hangs, Deaf:
		b.N = 1
		if !scale.Virtual || !s.hasConsumerTimeout() {
			b.Kind = Bad
		}
	case Bad:
		// Limit the burst's size to keep the run short. If only failing messages remain, the consumer assumes an outage
		// and runs one retry at a time.
		b.N = min(b.N, int(time.Hour/b.HandlerTime))
		if !scale.Virtual {
			b.N = min(b.N, 5)
		}
	}
	if scale.Virtual && s.Version != "" && pick(t, true, false, false, false) {
		b.Size = 256 << 10
	}
	return b
}

// hasConsumerTimeout reports whether the broker takes a delivery back from a handler that hangs.
func (s *Scenario) hasConsumerTimeout() bool {
	return s.Version != "" && (s.Version != "4.3" || s.Topic.QueueType != "classic")
}

func (s *Scenario) maxRetries() int { return max(0, s.Topic.MaxRetries) }

// hasKind reports whether a burst has one of the kinds.
func (s *Scenario) hasKind(kinds ...Kind) bool {
	for _, b := range s.Bursts {
		for _, kind := range kinds {
			if b.Kind == kind {
				return true
			}
		}
	}
	return false
}
