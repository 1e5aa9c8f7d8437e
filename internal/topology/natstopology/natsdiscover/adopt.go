package natsdiscover

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
)

// ConsumerSpec returns the spec that reproduces a live consumer, apart from its name and filter.
func ConsumerSpec(live, stream topology.JetStreamSettings) natstopology.Spec {
	ackWait := natstopology.DurationOf(live, natstopology.AckWait)
	s := natstopology.Spec{
		MaxAckPending: omitDefault(cmp.Or(natstopology.LimitOf(live, natstopology.MaxAckPending), -1),
			natstopology.DefaultMaxAckPending),
		Extra: topology.JetStreamSettings{},
	}
	if live[natstopology.DeliverPolicy] == natstopology.DeliverNew {
		s.DeliverPolicy = natstopology.DeliverNew
	}
	if ackWait >= natstopology.MinAckWait && live[natstopology.BackOff] == "" {
		s.AckWait = omitDefault(ackWait, natstopology.DefaultAckWait)
	}
	// Set backoff before computing the settings, because its first delay determines ack_wait.
	s.Extra[natstopology.BackOff] = live[natstopology.BackOff]
	computed := s.Queue().ConsumerSettings
	for _, name := range natstopology.ExtraSettings() {
		if live[name] != computed[name] {
			s.Extra[name] = live[name]
		}
	}
	maps.DeleteFunc(s.Extra, func(_, value string) bool { return value == "" })
	// The server does not know the retry policy. Use ack_wait as the delay, and halve it until all retries fit into
	// the stream's max_age.
	delay, maxAge := cmp.Or(ackWait, natstopology.DefaultAckWait), natstopology.DurationOf(stream, natstopology.MaxAge)
	for {
		s.Retry = topology.RetryPolicy{MaxRetries: topology.DefaultMaxRetries, Delays: []time.Duration{delay}}
		if delay <= time.Millisecond ||
			natstopology.CheckMaxAge("", maxAge, s.Retry.InPlaceManifest(natstopology.MaxDelay)) == nil {
			return s
		}
		delay = (delay / 2).Truncate(time.Millisecond)
	}
}

// Spec returns the configuration that reproduces the topic's live consumer. The configuration includes the stream if no
// other topic uses it and the provider would leave it unchanged. Otherwise it refers to the stream as ExistingStream.
// Spec fails if no configuration matches.
func (t Topic) Spec(convention topology.Convention) (natstopology.Spec, error) {
	live := maps.Clone(t.Consumer.Settings)
	s := ConsumerSpec(live, t.Stream.Settings)
	switch {
	case live[natstopology.DeliverSubject] != "":
		return s, errors.New("it is a push consumer, and a topic has a pull consumer")
	case live[natstopology.AckPolicy] != natstopology.AckExplicit:
		return s, fmt.Errorf("its ack_policy is %q, and retries need explicit acks", live[natstopology.AckPolicy])
	}
	s.Names = topology.Names{Topic: t.Name, Convention: convention}
	s.Consumer = omitDefault(t.Consumer.Name, natstopology.ConsumerName(t.Name))
	s.DeadLetterQueue, s.AllowMessageLoss = t.DeadLetterQueue, t.DeadLetterQueue == ""
	if convention.HasParkedQueue() {
		s.ParkedQueue = t.ParkedQueue
	}
	managedSpec := s
	managedSpec.StreamOptions = t.Stream.options()
	if t.Stream.Settings[natstopology.Subjects] != t.Name {
		managedSpec.Subjects = natstopology.ListOf(t.Stream.Settings, natstopology.Subjects)
	}
	if t.OwnsStream() && managedSpec.Validate() == nil &&
		maps.Equal(managedSpec.Queue().StreamSettings, t.Stream.Settings) {
		s = managedSpec
	} else {
		s.ExistingStream, s.Subjects = t.Stream.Name, natstopology.ListOf(live, natstopology.FilterSubjects)
	}
	want := s.Queue().ConsumerSettings
	// Ignore a different deliver_policy, which matters only when a consumer is created.
	live[natstopology.DeliverPolicy] = want[natstopology.DeliverPolicy]
	return s, cmp.Or(checkUnchanged(natstopology.Consumer, want, live), s.Validate())
}

// FailureQueue returns the configuration that reproduces a live dead-letter or parked queue. It fails if no
// configuration matches.
func (s Stream) FailureQueue(convention topology.Convention) (natstopology.FailureQueue, error) {
	q := natstopology.FailureQueue{Names: topology.Names{Convention: convention}, Role: s.Role(), StreamOptions: s.options()}
	q.Topic = strings.TrimSuffix(s.Name, q.QueueName())
	if err := q.Validate(); err != nil {
		return q, err
	}
	want := q.Queue()
	at := slices.IndexFunc(s.Consumers, func(c Consumer) bool { return c.Name == want.Consumer })
	if at < 0 {
		return q, fmt.Errorf("it has no consumer %q; import it by hand, and the plan adds that consumer", want.Consumer)
	}
	return q, cmp.Or(checkUnchanged(natstopology.Stream, want.StreamSettings, s.Settings),
		checkUnchanged(natstopology.Consumer, want.ConsumerSettings, s.Consumers[at].Settings))
}

// options are the stream's settings that are not the defaults.
func (s Stream) options() natstopology.StreamOptions {
	limit := func(name string) int64 { return natstopology.LimitOf(s.Settings, name) }
	o := natstopology.StreamOptions{
		Replicas: omitDefault(int(limit(natstopology.Replicas)), 1),
		Storage:  omitDefault(s.Settings[natstopology.Storage], natstopology.StorageFile),
		MaxAge:   natstopology.DurationOf(s.Settings, natstopology.MaxAge), MaxMessages: limit(natstopology.MaxMessages),
		MaxBytes: limit(natstopology.MaxBytes), MaxMessageSize: limit(natstopology.MaxMessageSize),
	}
	defaults := natstopology.FailureQueue{StreamOptions: o}.Queue().StreamSettings
	o.DuplicateWindow = omitDefault(natstopology.DurationOf(s.Settings, natstopology.DuplicateWindow),
		natstopology.DurationOf(defaults, natstopology.DuplicateWindow))
	return o
}

// omitDefault returns value, or the zero value if value equals the default.
func omitDefault[T comparable](value, defaultValue T) (zero T) {
	if value == defaultValue {
		return zero
	}
	return value
}

// checkUnchanged returns an error that lists the changes the provider would make, or nil if there are none.
func checkUnchanged(o natstopology.Object, want, live topology.JetStreamSettings) error {
	var changes []string
	for _, d := range o.Diff(want, live) {
		change := fmt.Sprintf("%s from %s to %s", d.Key, cmp.Or(d.Live, "unset"), cmp.Or(d.Want, "unset"))
		if d.Key == natstopology.Mirror {
			change += " (before NATS 2.12, by recreating it)"
		} else if o.IsImmutable(d.Key) {
			change += " (by recreating it)"
		}
		changes = append(changes, change)
	}
	if changes == nil {
		return nil
	}
	return errors.New("the provider would change " + strings.Join(changes, ", ") + "; to accept that, write its resource and import it by this name")
}
