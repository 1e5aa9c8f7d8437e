package natstransport

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/nats-io/nats.go"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
)

// Publisher publishes copies of failed messages to the dead-letter and parked queues.
type Publisher struct {
	*link
	b *Broker
}

var _ consumer.Publisher = Publisher{}

// NewPublisher returns a publisher of copies. It does not connect.
func NewPublisher(b *Broker) Publisher { return Publisher{newLink(b.cfg), b} }

// Check implements consumer.Publisher.
func (p Publisher) Check(ctx context.Context, targets []*topology.ManifestTarget) error {
	for _, target := range targets {
		if err := p.check(ctx, target); err != nil {
			return p.cfg.BindError(target.ManifestQueue, err)
		}
	}
	return nil
}

func (p Publisher) check(ctx context.Context, target *topology.ManifestTarget) error {
	conn, err := p.connect(ctx)
	if err != nil {
		return err
	}
	name := target.JetStream.Stream
	stream, err := conn.Stream(ctx, name)
	if err != nil {
		return err
	}
	settings := stream.Settings()
	if !natstopology.OverlapsAny(natstopology.ListOf(settings, natstopology.Subjects), target.RoutingKey) {
		return settingsError{fmt.Sprintf("stream %q does not store subject %q", name, target.RoutingKey)}
	}
	if settings[natstopology.Retention] == natstopology.RetentionInterest && stream.State.Consumers == 0 {
		return settingsError{fmt.Sprintf("stream %q drops every message, because it has interest retention and no consumer", name)}
	}
	// Test the publish permission with a message that is never stored: it expects the stream ".", which is not a valid
	// name.
	err = p.publish(ctx, name, &nats.Msg{Subject: target.RoutingKey, Header: nats.Header{natstopology.HeaderExpectedStream: {"."}}})
	if hasCode(err, codeWrongStream) || isTooLarge(err) {
		return nil
	}
	return err
}

// Publish implements consumer.Publisher. A copy waits while the session reconnects: a failed publish would requeue the
// original, which raises its delivery count.
func (p Publisher) Publish(c consumer.Copy, done func(error)) {
	s := p.b.session.Load()
	go func() {
		err := s.awaitConnection()
		if err == nil {
			err = p.publishCopy(c)
		}
		switch {
		case errors.Is(err, errNoStream):
			err = fmt.Errorf("%w: %w", consumer.ErrNoQueue, err)
		case isTooLarge(err):
			err = fmt.Errorf("%w: %w; raise the stream's %s", consumer.ErrUnpublishable, err, natstopology.MaxMessageSize)
		}
		if err != nil {
			err = fmt.Errorf("publishing to stream %q: %w", c.Target.JetStream.Stream, err)
		}
		done(err)
	}()
}

// essentialHeaders are removed last, in this order, from a copy that is too large.
var essentialHeaders = []string{
	topology.HeaderFailedIn, natstopology.HeaderMessageID, topology.HeaderOriginalRoutingKey, topology.HeaderMessageID,
}

// publishCopy publishes a copy. If it is too large, the headers that it has beyond the original's are left out one by
// one.
func (p Publisher) publishCopy(c consumer.Copy) error {
	m := c.Message
	r, _ := parseReceipt(c.Receipt) // it was parsed on arrival
	header, err := natstopology.EncodeHeaders(r.copyID(), natstopology.CopyHeaders(m.ID, m.Topic, m.Headers, c.Set, c.Unset))
	if err != nil {
		return err
	}
	dropOrder := slices.DeleteFunc(slices.Collect(maps.Keys(header)), func(name string) bool {
		isAdded := c.Set[name] != nil || strings.HasPrefix(name, natstopology.PrefixCarried) && m.Headers[name] == nil
		return !isAdded || slices.Contains(essentialHeaders, name)
	})
	slices.SortFunc(dropOrder, func(a, b string) int {
		return len(nats.Header(header).Get(b)) - len(nats.Header(header).Get(a))
	})
	dropOrder = append(dropOrder, essentialHeaders...)
	for {
		err := p.publish(p.lifetime, c.Target.JetStream.Stream,
			&nats.Msg{Subject: c.Target.RoutingKey, Header: header, Data: m.Body})
		if !isTooLarge(err) || len(dropOrder) == 0 {
			return err
		}
		delete(header, dropOrder[0])
		dropOrder = dropOrder[1:]
	}
}

// Blocked implements consumer.Publisher. NATS refuses a message instead of blocking it.
func (Publisher) Blocked() (string, bool) { return "", false }
