package rmqtopology

import (
	"math"
	"strings"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/topologytest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

func TestValidateRefuses(t *testing.T) {
	t.Parallel()
	second := time.Second
	number := func(n int) *int { return &n }
	type refusal struct {
		convention topology.Convention
		change     func(*Spec)
		essentials []string
	}
	for name, tc := range map[string]refusal{
		"queue type":      {topology.Redeliver, func(s *Spec) { s.QueueType = Classic }, []string{`"classic"`, "redeliver", `"quorum"`, "leave queue_type out"}},
		"queue type, two": {topology.RabbitKit, func(s *Spec) { s.QueueType = "stream" }, []string{`"stream"`, "rabbitkit", `"quorum", "classic"`}},
		"no dead-letter queue": {
			topology.Redeliver, func(s *Spec) { s.DeadLetterQueue = "" },
			[]string{`"orders"`, "no dead-letter queue", "discarded", `"orders-dlq"`, "allow_message_loss = true"},
		},
		"dead-letter queue is the work queue":    {topology.Redeliver, func(s *Spec) { s.DeadLetterQueue = "orders" }, []string{`dead-letter queue "orders"`, "choose another"}},
		"dead-letter queue is a hold queue":      {topology.Redeliver, func(s *Spec) { s.DeadLetterQueue = "orders-hold-30s" }, []string{`"orders-hold-30s"`, "itself uses this name"}},
		"dead-letter queue is no hold queue yet": {topology.Redeliver, func(s *Spec) { s.DeadLetterQueue = "orders-hold-7s" }, []string{`"orders-hold-7s"`, "itself uses this name"}},
		"dead-letter queue is a shard":           {topology.Redeliver, func(s *Spec) { s.DeadLetterQueue = "orders-hold-30s.s2" }, []string{`"orders-hold-30s.s2"`, "itself uses this name"}},
		"dead-letter queue is reserved":          {topology.Redeliver, func(s *Spec) { s.DeadLetterQueue = "orders-migrating" }, []string{`"orders-migrating"`, "itself uses this name"}},
		"dead-letter queue is a sequenced shard": {topology.Shove, func(s *Spec) { s.DeadLetterQueue = "orders-seq-1" }, []string{`"orders-seq-1"`, "itself uses this name"}},
		"dead-letter queue's name":               {topology.Redeliver, func(s *Spec) { s.DeadLetterQueue = "amq.dead" }, []string{`dead-letter queue "amq.dead"`, "reserved"}},
		"dead-letter and parked queue":           {topology.Redeliver, func(s *Spec) { s.ParkedQueue = "orders-dlq" }, []string{`"orders-dlq"`, "both", "leave parked_queue out"}},
		"parked queue's name":                    {topology.Redeliver, func(s *Spec) { s.ParkedQueue = strings.Repeat("p", 300) }, []string{"parked queue", "300 bytes", "allows 255"}},
		"no parked queue in the convention":      {topology.RabbitKit, func(s *Spec) { s.ParkedQueue = "parked" }, []string{`parked_queue "parked"`, "rabbitkit", "leave it out"}},
		"park":                                   {topology.Redeliver, func(s *Spec) { s.Park = "drop" }, []string{`park "drop"`, `"reject"`, `"publish"`}},
		"park = reject under republish":          {topology.Redeliver, func(s *Spec) { s.Park, s.Retry.Strategy = topology.ParkReject, topology.Republish }, []string{`park = "reject"`, `"republish"`, "remove park"}},
		"park without a parked queue":            {topology.Redeliver, func(s *Spec) { s.Park, s.ParkedQueue = topology.ParkPublish, "" }, []string{`park = "publish"`, "no parked queue", "set parked_queue"}},

		"a ladder for queuey": {
			topology.Queuey, func(s *Spec) { s.HoldDelays, s.Retry.Delays = topologytest.Durations(t, "5s"), nil },
			[]string{"hold ladder", "queuey", "on demand", "retry.delays"},
		},
		"zero delay":            {topology.Redeliver, func(s *Spec) { s.HoldDelays[0] = 0 }, []string{"delay 1 is 0s", "positive"}},
		"negative delay":        {topology.Redeliver, func(s *Spec) { s.HoldDelays[0] = -second }, []string{"delay 1 is -1s", "positive"}},
		"microseconds":          {topology.Redeliver, func(s *Spec) { s.HoldDelays[0] = 1500 * time.Microsecond }, []string{"delay 1 is 1.5ms", "whole milliseconds", "use 2ms"}},
		"too long":              {topology.Redeliver, func(s *Spec) { s.HoldDelays[2] = topology.MaxDelay + time.Millisecond }, []string{"delay 3 is 3650d1ms", "RabbitMQ refuses", "at most 3650d,"}},
		"too long when doubled": {topology.Queuey, func(s *Spec) { s.Retry.Delays[2] = topology.MaxDelay/2 + second }, []string{"delay 3 is 1825d1s", "queuey", "twice the delay", "at most 1825d,"}},
		"repeated delay":        {topology.Redeliver, func(s *Spec) { s.HoldDelays[1] = 5 * second }, []string{"delay 2 repeats 5s", "remove the duplicate"}},
		"descending delays":     {topology.Redeliver, func(s *Spec) { s.HoldDelays[1] = second }, []string{"delay 2 (1s)", "before it (5s)", "shortest first"}},
		"long hold name": {
			topology.Redeliver, func(s *Spec) {
				s.Topic, s.HoldDelays[2] = strings.Repeat("x", 245), topologytest.Durations(t, "2m500ms")[0]
				s.DeadLetterQueue, s.ParkedQueue = "d", ""
			},
			[]string{"-hold-120500ms", "259 bytes", "allows 255", "shorten the topic's name by"},
		},
		"shards":              {topology.Redeliver, func(s *Spec) { s.JitterShards, s.JitterFactor = 101, 0.1 }, []string{"jitter_shards 101", "1 (not split) to 100"}},
		"negative shards":     {topology.Redeliver, func(s *Spec) { s.JitterShards = -1 }, []string{"jitter_shards -1"}},
		"shards without any":  {topology.AceMQ, func(s *Spec) { s.JitterShards, s.JitterFactor = 2, 0.1 }, []string{"jitter_shards 2", "acemq", "leave it out"}},
		"no factor":           {topology.Redeliver, func(s *Spec) { s.JitterShards = 2 }, []string{"jitter_factor 0", "above 0 and below 1"}},
		"factor of one":       {topology.RabbitKit, func(s *Spec) { s.JitterShards, s.JitterFactor = 2, 1 }, []string{"jitter_factor 1", "below 1"}},
		"factor without use":  {topology.Redeliver, func(s *Spec) { s.JitterFactor = 0.1 }, []string{"jitter_factor 0.1", "no effect"}},
		"factor is no number": {topology.Redeliver, func(s *Spec) { s.JitterShards, s.JitterFactor = 2, math.NaN() }, []string{"jitter_factor NaN"}},
		"shard waits too long": {
			topology.Redeliver, func(s *Spec) {
				s.HoldDelays[2], s.JitterShards, s.JitterFactor, s.Retry.Strategy = topology.MaxDelay, 2, 0.5, topology.Republish
			},
			[]string{"delay 3650d", "shard 1", "315360000000"},
		},

		"strategy":            {topology.Redeliver, func(s *Spec) { s.Retry.Strategy = "wait" }, []string{`"wait"`, `"in_place", "broker_delayed", "republish", "hybrid"`}},
		"no delays":           {topology.Redeliver, func(s *Spec) { s.HoldDelays = nil }, []string{`"orders"`, "retries 3 times", "no delays", "hold_queues", "max_retries = 0"}},
		"other retry delays":  {topology.Redeliver, func(s *Spec) { s.Retry.Delays = topologytest.Durations(t, "5s 30s") }, []string{"(5s, 30s)", "(5s, 30s, 2m)", "remove retry.delays"}},
		"negative retries":    {topology.Redeliver, func(s *Spec) { s.Retry.MaxRetries = -1 }, []string{"max_retries -1", "0 (never retry)"}},
		"too few hold queues": {topology.RabbitKit, func(s *Spec) { s.Retry.MaxRetries = 5 }, []string{"rabbitkit", "5 retries need 5 delays", "there are 3", "last_delay_repeats = true"}},
		"give up":             {topology.Redeliver, func(s *Spec) { s.Retry.GiveUpAfter = -second }, []string{"give_up_after -1s", "positive"}},
		"give up, precision":  {topology.Redeliver, func(s *Spec) { s.Retry.GiveUpAfter = time.Nanosecond }, []string{"give_up_after 1ns", "whole milliseconds"}},
		"jitter":              {topology.Redeliver, func(s *Spec) { s.Retry.Jitter = 1 }, []string{"jitter 1", "below 1"}},
		"jitter is no number": {topology.Redeliver, func(s *Spec) { s.Retry.Jitter = math.NaN() }, []string{"jitter NaN"}},
		"negative jitter":     {topology.Redeliver, func(s *Spec) { s.Retry.Jitter = -0.1 }, []string{"jitter -0.1"}},
		"hold_from elsewhere": {topology.Redeliver, func(s *Spec) { s.Retry.HoldFrom = second }, []string{"hold_from", "hybrid strategy, not in_place"}},
		"negative hold_from":  {topology.Redeliver, func(s *Spec) { s.Retry.Strategy, s.Retry.HoldFrom = topology.Hybrid, -second }, []string{"hold_from -1s", "in_place or republish"}},
		"republish without a ladder": {
			topology.Redeliver, func(s *Spec) { s.Retry.Strategy, s.Retry.Delays, s.HoldDelays = topology.Republish, s.HoldDelays, nil },
			[]string{`"republish"`, `"orders"`, "has none; set hold_queues", `"in_place"`},
		},
		"in place, too long": {
			topology.Redeliver, func(s *Spec) { s.HoldDelays[2] = 20 * time.Minute },
			[]string{"delay 20m", "up to 24m", "timeout of 30m", "only 22m30s", `"republish"`, "x-consumer-timeout"},
		},
		"in place, timeout": {
			topology.Redeliver, func(s *Spec) {
				s.Extra = map[topology.Role]topology.Arguments{topology.RoleWork: {ArgConsumerTimeout: int64(60_000)}}
			},
			[]string{"delay 2m", "timeout of 1m", "only 45s"},
		},
		"hybrid, in-place part": {
			topology.Redeliver, func(s *Spec) {
				s.Retry.Strategy, s.Retry.HoldFrom, s.HoldDelays[1] = topology.Hybrid, time.Hour, 25*time.Minute
				s.HoldDelays[2] = 2 * time.Hour
			},
			[]string{"delay 25m", "up to 30m"},
		},

		"delay_min elsewhere":     {topology.Redeliver, func(s *Spec) { s.Retry.DelayMin = second }, []string{"retry.delay_min", "broker_delayed strategy, not in_place"}},
		"broker delayed, classic": {topology.Shove, func(s *Spec) { brokerDelayed(s) }, []string{`"broker_delayed"`, "only quorum", "is classic", `"in_place"`}},
		"broker delayed, delays":  {topology.Redeliver, func(s *Spec) { brokerDelayed(s); s.Retry.Delays = topologytest.Durations(t, "5s") }, []string{"retry.delays", "delay_min * retries"}},
		"broker delayed, ladder":  {topology.Redeliver, func(s *Spec) { brokerDelayed(s); s.HoldDelays = topologytest.Durations(t, "5s") }, []string{"hold queues would stay empty", "leave hold_queues out"}},
		"broker delayed, min":     {topology.Redeliver, func(s *Spec) { brokerDelayed(s); s.Retry.DelayMin = 0 }, []string{"delay_min 0s", "positive"}},
		"broker delayed, max":     {topology.Redeliver, func(s *Spec) { brokerDelayed(s); s.Retry.DelayMax = 0 }, []string{"delay_max 0s", "(1s)", "would not grow"}},
		"broker delayed, longest": {topology.Redeliver, func(s *Spec) { brokerDelayed(s); s.Retry.DelayMax = 2 * topology.MaxDelay }, []string{"delay_max", "3650d"}},

		"negative limit":     {topology.Redeliver, func(s *Spec) { s.DeliveryLimit = -1 }, []string{"delivery_limit -1", "3.10", "1000000"}},
		"limit on classic":   {topology.Shove, func(s *Spec) { s.DeliveryLimit = 100 }, []string{"delivery_limit 100", "classic", "leave it out"}},
		"limit too low":      {topology.Redeliver, func(s *Spec) { s.DeliveryLimit, s.Retry.MaxRetries = 5, 6 }, []string{"delivery_limit 5", "max_retries 6", "16 or more"}},
		"limit not stated":   {topology.Redeliver, func(s *Spec) { s.Retry.MaxRetries = 991 }, []string{"max_retries 991", "at least 1001"}},
		"largest budget":     {topology.Redeliver, func(s *Spec) { s.Retry.MaxRetries = math.MaxInt }, []string{"beyond the default delivery limits"}},
		"implicit limit":     {topology.AceMQ, func(s *Spec) { s.Retry.MaxRetries = 21 }, []string{"max_retries 21", "acemq", "after 20 redeliveries", "31 or more"}},
		"priority":           {topology.Queuey, func(s *Spec) { s.MaxPriority = number(256) }, []string{"max_priority 256", "1 to 255"}},
		"negative priority":  {topology.Queuey, func(s *Spec) { s.MaxPriority = number(-1) }, []string{"max_priority -1"}},
		"priority on quorum": {topology.Redeliver, func(s *Spec) { s.MaxPriority = number(10) }, []string{"max_priority 10", "quorum", "leave it out"}},

		"binding to the default exchange": {topology.Redeliver, func(s *Spec) { s.Bindings = []Binding{{RoutingKey: "k"}} }, []string{`"orders"`, "default exchange", "leave the binding out"}},
		"binding, exchange":               {topology.Redeliver, func(s *Spec) { s.Bindings = []Binding{{Source: "a\nb"}} }, []string{`"a\nb"`, "line break"}},
		"binding, long key":               {topology.Redeliver, func(s *Spec) { s.Bindings = []Binding{{Source: "e", RoutingKey: strings.Repeat("k", 256)}} }, []string{`exchange "e"`, "256 bytes"}},
		"binding, key":                    {topology.Redeliver, func(s *Spec) { s.Bindings = []Binding{{Source: "e", RoutingKey: "\xff"}} }, []string{`exchange "e"`, `"\xff"`, "UTF-8"}},
		"binding, arguments":              {topology.Redeliver, func(s *Spec) { s.Bindings = []Binding{{Source: "e", Arguments: topology.Arguments{"k": nil}}} }, []string{`exchange "e"`, `"k"`, "null"}},

		"extra, null": {topology.Redeliver, func(s *Spec) {
			s.Extra = map[topology.Role]topology.Arguments{topology.RoleHold: {"x-k": []any{map[string]any{"n": nil}}}}
		}, []string{`"x-k"`, "null", "leave it out"}},
		"extra, type": {topology.Redeliver, func(s *Spec) {
			s.Extra = map[topology.Role]topology.Arguments{topology.RoleParked: {"x-k": []string{}}}
		}, []string{"extra_arguments", `"x-k"`, "[]string"}},
		"extra, expires": {topology.Redeliver, func(s *Spec) { s.Extra = map[topology.Role]topology.Arguments{topology.RoleHold: {ArgExpires: 60000}} }, []string{`"x-expires" = 60000`, "delete the queue", "leave it out"}},
		"extra, timeout": {topology.Redeliver, func(s *Spec) {
			s.Extra = map[topology.Role]topology.Arguments{topology.RoleWork: {ArgConsumerTimeout: "60000"}}
		}, []string{`"x-consumer-timeout" = "60000"`, "whole number of milliseconds"}},
		"extra, no timeout": {topology.Redeliver, func(s *Spec) {
			s.Extra = map[topology.Role]topology.Arguments{topology.RoleWork: {ArgConsumerTimeout: 0}}
		}, []string{`"x-consumer-timeout" = 0`, "from 1"}},
		"extra, negative": {topology.Redeliver, func(s *Spec) { s.Extra = map[topology.Role]topology.Arguments{topology.RoleWork: {"x-max-length": -5}} }, []string{`"x-max-length" = -5`, "a whole number from 0", "the broker would refuse the queue"}},
		"extra, fraction": {topology.Redeliver, func(s *Spec) {
			s.Extra = map[topology.Role]topology.Arguments{topology.RoleWork: {"x-max-length": 1.5}}
		}, []string{`"x-max-length" = 1.5`, "whole number"}},
		"extra, long ttl": {topology.Redeliver, func(s *Spec) {
			s.Extra = map[topology.Role]topology.Arguments{topology.RoleWork: {ArgMessageTTL: int64(1) << 40}}
		}, []string{`"x-message-ttl"`, "to 315360000000"}},
		"extra, flag": {topology.Redeliver, func(s *Spec) {
			s.Extra = map[topology.Role]topology.Arguments{topology.RoleWork: {"x-single-active-consumer": "true"}}
		}, []string{`"x-single-active-consumer" = "true"`, "true or false"}},
		"extra, locator": {topology.Redeliver, func(s *Spec) {
			s.Extra = map[topology.Role]topology.Arguments{topology.RoleWork: {"x-queue-leader-locator": "here"}}
		}, []string{`"here"`, `"balanced"`}},
		"extra, in contract": {topology.Redeliver, func(s *Spec) {
			s.Extra = map[topology.Role]topology.Arguments{topology.RoleWork: {ArgDeliveryLimit: 7}}
		}, []string{`"x-delivery-limit"`, `queue "orders"`, "as 50", "remove it"}},
		"extra, queue type": {topology.Shove, func(s *Spec) {
			s.Extra = map[topology.Role]topology.Arguments{topology.RoleDeadLetter: {ArgQueueType: "quorum"}}
		}, []string{`"x-queue-type"`, `queue "orders-dlq"`, `"classic"`}},
		"bad retry delays": {
			topology.Redeliver, func(s *Spec) { s.HoldDelays, s.Retry.Delays = nil, topologytest.Durations(t, "5s 1s") },
			[]string{"retry.delays", "shortest first"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := plain(t, tc.convention)
			tc.change(&s)
			_, err := s.Build()
			topologytest.ExpectError(t, err, tc.essentials...)
			if _, err := s.Manifest(); err == nil {
				t.Error("the manifest was computed")
			}
		})
	}
}

func brokerDelayed(s *Spec) {
	s.HoldDelays = nil
	s.Retry = topology.RetryPolicy{Strategy: topology.BrokerDelayed, MaxRetries: 3, DelayMin: time.Second, DelayMax: time.Minute}
}

func TestValidateAccepts(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		convention topology.Convention
		change     func(*Spec)
	}{
		"never retries":           {topology.Redeliver, func(s *Spec) { s.HoldDelays, s.Retry.MaxRetries = nil, 0 }},
		"never retries, strategy": {topology.Redeliver, func(s *Spec) { s.HoldDelays, s.Retry.MaxRetries, s.Retry.Strategy = nil, 0, topology.Republish }},
		"longest delay":           {topology.Redeliver, func(s *Spec) { s.HoldDelays[2], s.Retry.Strategy = topology.MaxDelay, topology.Republish }},
		"longest delay, doubled": {topology.Queuey, func(s *Spec) {
			s.Retry.Delays = []time.Duration{topology.MaxDelay / 2 / time.Second * time.Second}
			s.Retry.MaxRetries = 0
			s.Extra = map[topology.Role]topology.Arguments{topology.RoleWork: {ArgConsumerTimeout: topology.MaxDelay.Milliseconds()}}
		}},
		"the same delays twice": {topology.Redeliver, func(s *Spec) { s.Retry.Delays = topologytest.Durations(t, "5s 30s 2m") }},
		"longest in place":      {topology.Redeliver, func(s *Spec) { s.HoldDelays[2], s.Retry.Jitter = 22*time.Minute+30*time.Second, 0 }},
		"longer with a timeout": {topology.Redeliver, func(s *Spec) {
			s.HoldDelays[2] = time.Hour
			s.Extra = map[topology.Role]topology.Arguments{topology.RoleWork: {ArgConsumerTimeout: 7_200_000}}
		}},
		"delivery limit is the budget":    {topology.Redeliver, func(s *Spec) { s.DeliveryLimit, s.Retry.MaxRetries = 3, 3 }},
		"republished copies do not count": {topology.Redeliver, func(s *Spec) { s.DeliveryLimit, s.Retry.MaxRetries, s.Retry.Strategy = 5, 100, topology.Republish }},
		"twenty under an implicit limit":  {topology.AceMQ, func(s *Spec) { s.Retry.MaxRetries = 20 }},
		"dead letters shared by a group":  {topology.Shove, func(s *Spec) { s.ConsumerGroup = "g"; s.DeadLetterQueue = "orders-dlq" }},
		"another topic's dead end":        {topology.Redeliver, func(s *Spec) { s.DeadLetterQueue = "payments-dlq" }},
		"a binding of RabbitMQ's own":     {topology.Redeliver, func(s *Spec) { s.Bindings = []Binding{{Source: "amq.topic", RoutingKey: "line\nbreak"}} }},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := plain(t, tc.convention)
			tc.change(&s)
			m, err := s.Manifest()
			if err != nil {
				t.Fatal(err)
			}
			if _, err := own.Decode(m.Encode()); err != nil {
				t.Errorf("the manifest cannot be read: %v", err)
			}
		})
	}
}

func TestDefaultDeliveryLimit(t *testing.T) {
	t.Parallel()
	for retries, want := range map[int]int{
		-1: 50, 0: 50, 10: 50, 40: 50, 41: 100, 90: 100, 91: 200, 190: 200, 191: 500, 490: 500, 491: 1000, 990: 1000, 991: 0, math.MaxInt: 0,
	} {
		if got := topology.DefaultDeliveryLimit(retries); got != want {
			t.Errorf("DefaultDeliveryLimit(%d) = %d, want %d", retries, got, want)
		}
	}
}

func TestValidateHoldFrom(t *testing.T) {
	t.Parallel()
	topologytest.ExpectError(t, ValidateHoldFrom(0), "hold_from 0s", "positive",
		"To never or always use hold queues, use the strategy in_place or republish")
	topologytest.ExpectError(t, ValidateHoldFrom(time.Microsecond), "whole milliseconds")
	if err := ValidateHoldFrom(time.Millisecond); err != nil {
		t.Error(err)
	}
}

func TestInPlaceBound(t *testing.T) {
	t.Parallel()
	if got := topology.InPlaceBound(topology.DefaultConsumerTimeout); got != 22*time.Minute+30*time.Second {
		t.Errorf("InPlaceBound = %s", got)
	}
	if got := topology.InPlaceBound(math.MaxInt64); got <= 0 {
		t.Errorf("InPlaceBound overflows to %s", got)
	}
}
