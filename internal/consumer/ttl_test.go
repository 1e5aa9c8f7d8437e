package consumer

import (
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

func withoutRoute(s *rmqtopology.Spec) {
	s.Convention, s.DeadLetterQueue, s.DeadLetterVia = topology.Custom, "failed", rmqtopology.ViaPublish
}

func TestTTLCountsOnlyWithoutARoute(t *testing.T) {
	t.Parallel()
	queuey := func(s *rmqtopology.Spec) { s.Convention, s.DeadLetterQueue = topology.Queuey, "failed" }
	with := func(name string, value any) func(*rmqtopology.Spec) {
		return func(s *rmqtopology.Spec) {
			withoutRoute(s)
			s.Extra = map[topology.Role]topology.Arguments{topology.RoleWork: {name: value}}
		}
	}
	queueTTL := with(rmqtopology.ArgMessageTTL, int64(5000))

	for name, tt := range map[string]struct {
		spec       func(*rmqtopology.Spec)
		expiration string
		want       time.Duration
	}{
		"queuey":           {queuey, "3000", 3 * time.Second},
		"none":             {withoutRoute, "", 0},
		"zero":             {withoutRoute, "0", shortestTTL},
		"huge":             {withoutRoute, "9223372036854775807", topology.MaxDelay},
		"the queue's":      {queueTTL, "", 5 * time.Second},
		"its own is lower": {queueTTL, "3000", 3 * time.Second},
		"its own is more":  {queueTTL, "9000", 5 * time.Second},
		"default topic":    {func(*rmqtopology.Spec) {}, "3000", 0},
		"a route":          {with(rmqtopology.ArgDeadLetterExchange, "dead"), "3000", 0},
	} {
		p := newPolicy(t, tt.spec, redeliver.Config{})
		if got := p.expiry.ttl(&redeliver.Message{Expiration: tt.expiration}); got != tt.want {
			t.Errorf("%s: got %s, want %s", name, got, tt.want)
		}
	}
}

func TestWaitEndsBeforeTheTTL(t *testing.T) {
	t.Parallel()
	const second, day = time.Second, topology.Day
	quorum := testPolicy()
	quorum.Delays, quorum.Jitter, quorum.GiveUpAfter, quorum.PublishFinal = []time.Duration{5 * second}, 0, 0, true
	classic, slow := quorum, quorum
	classic.Counts = topology.CountsNothing
	slow.Delays = []time.Duration{50 * time.Minute}
	hybrid := ladder(t, topology.Hybrid)

	const deadLetters = Verb(0)
	for name, tt := range map[string]struct {
		policy Policy
		facts  Facts
		want   Verb
	}{
		"no TTL":              {quorum, Facts{}, VerbRequeue},
		"ends in the wait":    {quorum, Facts{TTL: 3 * second}, deadLetters},
		"on a classic queue":  {classic, Facts{TTL: 3 * second}, deadLetters},
		"young":               {quorum, Facts{TTL: time.Minute, Age: second, AgeKnown: true}, VerbRequeue},
		"after a backlog":     {quorum, Facts{TTL: time.Minute, Age: 57 * second, AgeKnown: true}, deadLetters},
		"no timestamp":        {quorum, Facts{TTL: 8 * second}, VerbAgain},
		"its second wait":     {quorum, Facts{TTL: 8 * second, RetryCount: 1, UnackedFor: 5 * second}, deadLetters},
		"replayed":            {quorum, Facts{TTL: time.Minute, Age: day, AgeKnown: true}, VerbAgain},
		"long":                {slow, Facts{TTL: 2 * time.Hour, RetryCount: 1, Count: 1}, VerbRequeue},
		"long, and used up":   {slow, Facts{TTL: 2 * time.Hour, RetryCount: 2, Count: 2}, deadLetters},
		"in a hold queue":     {hybrid, Facts{TTL: 3 * second, RetryCount: 2}, VerbPublish},
		"a long TTL, unknown": {quorum, Facts{TTL: day}, VerbRequeue},
	} {
		a := tt.policy.Decide(tt.facts, redeliver.Retry(errBoom))

		got := a.Verb
		if a.Fate == FateDeadLettered && a.Cause == CauseRetention {
			got = deadLetters
		}
		if got != tt.want {
			t.Errorf("%s: %+v", name, a)
		}
	}
}

func TestOutagePostponesNoMessageBeyondItsTTL(t *testing.T) {
	t.Parallel()
	now := time.Unix(1_800_000_000, 0)
	withRoute := func(*rmqtopology.Spec) {}

	for name, tt := range map[string]struct {
		spec         func(*rmqtopology.Spec)
		expiration   string
		hasTimestamp bool
		from, to     time.Duration
	}{
		"a short TTL":              {withoutRoute, "20000", true, time.Second, 19 * time.Second},
		"a TTL of minutes":         {withoutRoute, "300000", true, 4 * time.Minute, 5 * time.Minute},
		"an unknown age":           {withoutRoute, "86400000", false, time.Minute, time.Minute},
		"a long TTL":               {withoutRoute, "86400000", true, 15 * time.Minute, time.Hour},
		"no TTL":                   {withoutRoute, "", false, 15 * time.Minute, time.Hour},
		"dead-lettered at its TTL": {withRoute, "20000", true, 15 * time.Minute, time.Hour},
	} {
		p := newPolicy(t, tt.spec, redeliver.Config{})
		in := intake{policy: &p, lastWaitLimit: maxLastWait}
		in.outage.beganAt = now

		last := &task{session: &session{}, queuedAt: now}
		last.setRetries(p.MaxRetries)
		last.Received = now
		last.Message.Expiration = tt.expiration
		if tt.hasTimestamp {
			last.Message.FirstSeen = now.Add(-time.Second)
		}

		if wait := in.postponementEnd(last).Sub(now); wait < tt.from || wait > tt.to {
			t.Errorf("%s: the last attempt waits for %s", name, wait)
		}
	}
}
