package discover

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	natstopology "github.com/redeliver/terraform-provider-redeliver/internal/topology/nats"
)

// Spec is the configuration that computes the topic's live consumer, and its own stream. The error says why there is none.
func (t Topic) Spec(convention topology.Convention) (natstopology.Spec, error) {
	live := t.Consumer.Settings
	s := natstopology.Spec{
		Names: topology.Names{Topic: t.Name, Convention: convention}, DeadLetterQueue: t.DeadLetterQueue, AllowMessageLoss: t.DeadLetterQueue == "",
		Consumer:      unless(t.Consumer.Name, natstopology.ConsumerName(t.Name)),
		AckWait:       unless(natstopology.DurationOf(live, natstopology.AckWait), natstopology.DefaultAckWait),
		MaxAckPending: unless(cmp.Or(natstopology.LimitOf(live, natstopology.MaxAckPending), -1), natstopology.DefaultMaxAckPending),
		DeliverPolicy: unless(live[natstopology.DeliverPolicy], natstopology.DeliverAll),
	}
	// The server does not know the retry policy. The provider imports this one.
	s.Retry = topology.RetryPolicy{MaxRetries: topology.DefaultMaxRetries, Delays: []time.Duration{natstopology.DurationOf(live, natstopology.AckWait)}}
	if convention.HasParkedQueue() {
		s.ParkedQueue = t.ParkedQueue
	}
	var stream error
	if t.OwnsStream() {
		if s.StreamOptions = t.Stream.options(); t.Stream.Settings[natstopology.Subjects] != t.Name {
			s.Subjects = natstopology.ListOf(t.Stream.Settings, natstopology.Subjects)
		}
		stream = differences(natstopology.Stream, s.Queue().StreamSettings, t.Stream.Settings)
	} else {
		s.ExistingStream, s.Subjects = t.Stream.Name, natstopology.ListOf(live, natstopology.FilterSubjects)
	}
	return s, cmp.Or(stream, differences(natstopology.Consumer, s.Queue().ConsumerSettings, live), s.Validate())
}

// FailureQueue is the configuration that computes a live dead-letter or parked queue. The error says why there is none.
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
	return q, cmp.Or(differences(natstopology.Stream, want.StreamSettings, s.Settings),
		differences(natstopology.Consumer, want.ConsumerSettings, s.Consumers[at].Settings))
}

// options are the stream's settings that are not the defaults.
func (s Stream) options() natstopology.StreamOptions {
	limit := func(name string) int64 { return natstopology.LimitOf(s.Settings, name) }
	o := natstopology.StreamOptions{
		Replicas: unless(int(limit(natstopology.Replicas)), 1), Storage: unless(s.Settings[natstopology.Storage], natstopology.StorageFile),
		MaxAge: natstopology.DurationOf(s.Settings, natstopology.MaxAge), MaxMessages: limit(natstopology.MaxMessages),
		MaxBytes: limit(natstopology.MaxBytes), MaxMessageSize: limit(natstopology.MaxMessageSize),
	}
	defaults := natstopology.FailureQueue{StreamOptions: o}.Queue().StreamSettings
	o.DuplicateWindow = unless(natstopology.DurationOf(s.Settings, natstopology.DuplicateWindow), natstopology.DurationOf(defaults, natstopology.DuplicateWindow))
	return o
}

// unless returns the zero value for a default.
func unless[T comparable](value, byDefault T) (zero T) {
	if value == byDefault {
		return zero
	}
	return value
}

// differences is an error that lists what the provider would change, or nil.
func differences(o natstopology.Object, want, live topology.JetStreamSettings) error {
	var changes []string
	for _, d := range o.Diff(want, live) {
		change := fmt.Sprintf("%s from %s to %s", d.Key, cmp.Or(d.Live, "unset"), cmp.Or(d.Want, "unset"))
		if o.Fixed(d.Key) {
			change += " (by recreating it)"
		}
		changes = append(changes, change)
	}
	if changes == nil {
		return nil
	}
	return errors.New("the provider would change " + strings.Join(changes, ", ") + "; to accept that, write its resource and import it by this name")
}
