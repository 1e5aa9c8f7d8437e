package natstopology

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Broker is the broker's entry in the table of brokers.
var Broker = topology.Broker{
	Name: Name, Title: "NATS JetStream", Validate: validateManifest, Capabilities: capabilities, Route: route, Draw: draw, Grant: grant,
	AddGrants:   topology.AddPolicies(addPermissions),
	QueueObject: "jetstream", Names: queueNames, Sandbox: sandbox,
	ContentHeaders: [2]string{"Content-Type", "Content-Encoding"},
	Schedule:       func(delays []time.Duration) ([]time.Duration, error) { return delays, nil },
	Limits: func(m topology.Manifest) topology.Limits {
		q := m.WorkQueue.JetStream
		return topology.Limits{
			Lease:  DurationOf(q.ConsumerSettings, AckWait),
			Bounds: topology.BoundsAmong(q.StreamSettings, MaxMessages, MaxBytes, MaxPerSubject),
		}
	},
}

func queueNames(n topology.Names, _ topology.NameOptions) (topology.QueueNames, error) {
	if err := (Spec{Names: n, AllowMessageLoss: true}).Validate(); err != nil {
		return topology.QueueNames{}, err
	}
	return topology.QueueNames{Work: n.Topic, DeadLetter: n.DeadLetterQueue(), Parked: n.ParkedQueue()}, nil
}

func capabilities(m topology.Manifest, role topology.Role) topology.Capabilities {
	c := topology.Capabilities{
		Counts: topology.CountsDeliveries, DelayStep: time.Millisecond, Defers: topology.DefersInConsumer,
		DiscardByAck: true, BuffersAcks: true, HasRoutingKeys: true,
		MaxUnacked: MaxDelay,
	}
	if role == topology.RoleWork {
		c.DeliveryLimit = int64(m.Retry.MaxRetries) + topology.DeliveryHeadroom
	}
	if q := QueueOf(m, role); q != nil {
		c.Retention = DurationOf(q.StreamSettings, MaxAge)
	}
	return c
}

// route picks the subject of a new message, which is its routing key.
func route(m *topology.Manifest, p topology.Publishing) (topology.Destination, error) {
	subjects := m.WorkQueue.JetStream.Subjects
	to := topology.Destination{Queue: m.WorkQueue.Name, RoutingKey: p.RoutingKey}
	switch {
	case p.Delay > 0:
		return to, fmt.Errorf("%w of %s: a topic on NATS cannot delay a new message; publish it at once, and let the handler return DeferFor",
			topology.ErrUnsupportedDelay, p.Delay)
	case p.Exchange != "":
		return to, fmt.Errorf("%w: NATS has no exchanges; leave Exchange empty, and set RoutingKey to the subject", topology.ErrUnroutable)
	case m.IsDestination && strings.HasPrefix(p.RoutingKey, "$") && !strings.HasPrefix(subjects[0], "$"):
		// A request's ReplyTo must not reach the server's API with this user's permissions.
		return to, fmt.Errorf("%w: subject %q is reserved for the server", topology.ErrUnroutable, p.RoutingKey)
	case p.RoutingKey == "" && len(subjects) == 1 && IsLiteral(subjects[0]):
		to.RoutingKey = subjects[0]
	case ValidateSubject(p.RoutingKey) != nil || !IsLiteral(p.RoutingKey) || len(subjects) > 0 && !OverlapsAny(subjects, p.RoutingKey):
		return to, fmt.Errorf("%w: RoutingKey is %q; set it to a subject without wildcards that matches %s", topology.ErrUnroutable, p.RoutingKey, subjectsText(m.WorkQueue.JetStream))
	}
	if p.ID != oneLine(p.ID) {
		return to, fmt.Errorf("%w: %w", topology.ErrInvalidMessage, changedIDError(p.ID))
	}

	carryChangedTexts(p.Headers)
	to.DeduplicationID = deduplicationID(p, to.RoutingKey)
	if !p.Generated {
		p.Headers[topology.HeaderMessageID] = p.ID
	}
	return to, nil
}

// deduplicationID returns the Nats-Msg-Id of a new message. An application may give one id to several messages, such as
// all events of an order, so the stream must drop only a message that has the same subject and body too.
func deduplicationID(p topology.Publishing, subject string) string {
	if explicit := topology.HeaderText(p.Headers[HeaderMessageID]); explicit != "" {
		return explicit
	}
	if p.Generated {
		return p.ID
	}

	hash := sha256.New()
	fmt.Fprintf(hash, "%d:%s%d:%s", len(p.ID), p.ID, len(subject), subject)
	hash.Write(p.Body)
	return hex.EncodeToString(hash.Sum(nil)[:sha256.Size/2])
}

// carryChangedTexts repeats in [topology.HeaderFields] the headers that lose line breaks or spaces on NATS.
func carryChangedTexts(headers map[string]any) {
	for name, value := range headers {
		values := topology.AsList(value)
		isChanged := slices.ContainsFunc(values, func(value any) bool {
			text := topology.HeaderText(value)
			return text != oneLine(text)
		})
		if !isChanged || IsServerHeader(name) {
			continue
		}
		texts := make([]string, len(values))
		for i, value := range values {
			texts[i], _ = topology.ScalarText(value)
		}
		headers[topology.HeaderFields] = topology.CarryHeader(headers[topology.HeaderFields], name, texts...)
	}
}

func subjectsText(q *topology.JetStreamQueue) string {
	if len(q.Subjects) == 0 {
		return "the subjects of stream " + q.Stream
	}
	return strings.Join(q.Subjects, ", ")
}

func draw(g *topology.Graph, m topology.Manifest, details []string) {
	q := m.WorkQueue.JetStream
	work := g.Node(m.WorkQueue.Name, "work queue", topology.ShapeQueue, "work", "stream "+q.Stream, "consumer "+q.Consumer)
	g.Edge(g.Publishers(q.Stream), work, strings.Join(q.Subjects, ", "))
	g.DrawInPlace(m, work, details)
}

// sandbox renames a topic's streams. Streams cannot share a subject, so the prefix becomes each subject's first word.
func sandbox(m *topology.Manifest, s topology.Sandbox) {
	if s.Prefix == "" {
		return
	}
	q := m.WorkQueue.JetStream
	q.Stream = s.Rename(q.Stream)
	for i, subject := range q.Subjects {
		q.Subjects[i] = s.Prefix + "." + subject
	}
	if q.StreamSettings[Subjects] != "" {
		q.StreamSettings[Subjects] = listText(q.Subjects)
	}
	if q.ConsumerSettings[FilterSubjects] != "" {
		q.ConsumerSettings[FilterSubjects] = listText(q.Subjects)
	}
	m.DeadLetter = Target(s.Rename(m.QueueOf(topology.RoleDeadLetter).Name))
	m.Parked = Target(s.Rename(m.QueueOf(topology.RoleParked).Name))
}
