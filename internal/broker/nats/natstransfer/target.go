package natstransfer

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
)

// Target is the stream to which messages are moved or replayed. Each is published there as a new message, its copy.
type Target struct {
	Stream string
	// Consumer must receive every copy. Set it if the target is a topic.
	Consumer string
	// Redirect publishes a copy to the target's only subject if the target does not receive the original subject. It is
	// implied if there is no Consumer.
	Redirect bool
	// Subject replaces the original subject of each message.
	Subject string
	// ExcludedHeaders names the headers that a copy does not have.
	ExcludedHeaders []string
	// Replay increments the replay count in each copy's header.
	Replay bool
	// Topic is the topic of Consumer, in a replay without a chosen target. The other consumers then skip the messages
	// that failed there, unless AllGroups is set.
	Topic     string
	AllGroups bool
	// AcceptLoss skips the checks that the stream keeps every message and that a consumer receives each copy.
	// Publishing can still fail with [ErrFull].
	AcceptLoss bool
}

// Load is an upper bound of the messages and bytes that a target will receive.
type Load struct{ Messages, Bytes uint64 }

// Route is a target that passed its checks.
type Route struct {
	Target
	conn     *natsapi.Conn
	settings topology.JetStreamSettings
	// sources are the streams that the target stream sources or mirrors.
	sources []string
	// The map filters holds the filter subjects of each consumer that is known to read the stream.
	filters map[string][]string
	// createdAt has the creation time of each of those consumers. NATS cannot rename a consumer.
	createdAt map[string]time.Time
	// listErr is the error of listing the stream's consumers.
	listErr error
	// otherReceivers names the consumers, apart from Consumer, that also receive a copy.
	otherReceivers []string
	marker         transfer.Marker
	// hasMarked is true after the first marked copy.
	hasMarked bool
	// initialLastSeq is the stream's last sequence before the first copy.
	initialLastSeq uint64
	// lostCount counts the messages that the stream has dropped, and evictedCount the acked messages that it has
	// deleted. countErr says why these counts may be too low.
	lostCount, evictedCount int
	countErr                error
}

// OpenRoute checks a target and returns a Route that publishes to it. It fails if the stream would drop the new
// messages, or delete other messages to fit them.
func OpenRoute(ctx context.Context, conn *natsapi.Conn, t Target, load Load) (*Route, error) {
	if err := natstopology.ValidateName("stream", t.Stream); err != nil {
		return nil, err
	}
	stream, err := conn.Stream(ctx, t.Stream)
	if err != nil {
		return nil, err
	}
	r := &Route{Target: t, conn: conn, settings: stream.Settings(), sources: sourcesOf(stream), filters: map[string][]string{}}
	r.initialLastSeq = stream.State.LastSeq
	if r.settings[natstopology.NoAck] != "" {
		return nil, fmt.Errorf("stream %q confirms no message: unset its %s", t.Stream, natstopology.NoAck)
	}
	if err := r.readConsumers(ctx, stream); err != nil {
		return nil, err
	}
	r.prepareMarker(stream.ReadAt)
	if err := r.checkLoss(stream, load); err != nil && !t.AcceptLoss {
		return nil, fmt.Errorf("%w, or %s", err, transfer.AcceptTheLoss)
	}
	if t.Subject != "" {
		if _, err := r.SubjectOf(&Message{}); err != nil {
			return nil, err
		}
	}
	return r, nil
}

// sourcesOf names the sources of a stream, or the stream that it mirrors.
func sourcesOf(stream natsapi.Stream) (names []string) {
	sources := make([]jetstream.StreamSource, 1)
	if json.Unmarshal(stream.Config["mirror"], &sources[0]) != nil || sources[0].Name == "" {
		sources = nil
		_ = json.Unmarshal(stream.Config["sources"], &sources) // most streams have none
	}
	for _, s := range sources {
		names = append(names, s.Name)
	}
	return names
}

func (r *Route) readConsumers(ctx context.Context, stream natsapi.Stream) error {
	var consumers []natsapi.Consumer
	// On a work queue no other consumer receives the copies, but one of them may be the consumer that failed.
	if !r.isWorkQueue() || r.Topic != "" && stream.State.Consumers > 1 {
		consumers, r.listErr = r.conn.Consumers(ctx, r.Stream)
	}
	if r.Consumer != "" {
		switch consumer, err := r.conn.Consumer(ctx, r.Stream, r.Consumer); {
		case err == nil:
			consumers = append(consumers, consumer)
		case !natsapi.IsMissing(err):
			return err
		}
	}
	r.createdAt = make(map[string]time.Time, len(consumers))
	for _, c := range consumers {
		r.createdAt[c.Name] = c.Created
		r.filters[c.Name] = natstopology.ListOf(c.Settings(), natstopology.FilterSubjects)
	}
	return nil
}

// copyOverhead bounds how many more bytes a copy takes than its original: for its id, stream and subject.
const copyOverhead = 1024

func (r *Route) checkLoss(stream natsapi.Stream, load Load) error {
	overhead := uint64(copyOverhead)
	if r.needsMarks() {
		overhead += uint64(max(0, r.marker.Size()))
	}
	total := Load{stream.State.Msgs + load.Messages, stream.State.Bytes + load.Bytes + load.Messages*overhead}
	filter, exists := r.filters[r.Consumer]
	switch {
	case r.Consumer != "" && !exists:
		return fmt.Errorf("stream %q has no consumer %q, so the messages may never be delivered: "+
			"use the new manifest if the consumer was renamed, or run terraform apply", r.Stream, r.Consumer)
	case r.Consumer == "" && r.hasInterestRetention() && r.listErr != nil:
		return fmt.Errorf("stream %q drops messages that no consumer wants, and its consumers are unknown: %w", r.Stream,
			r.listErr)
	case r.hasInterestRetention() && len(r.filters) == 0:
		return fmt.Errorf("stream %q drops every message, because it has interest retention and no consumer: create a consumer", r.Stream)
	case r.settings[natstopology.SubjectTransform] != "" &&
		(len(filter) > 0 || r.Consumer == "" && r.hasInterestRetention()):
		return fmt.Errorf("stream %q changes subjects, so its consumer's filter may miss the messages: remove the transform", r.Stream)
	case r.settings[natstopology.MaxPerSubject] != "":
		return fmt.Errorf("stream %q deletes the oldest messages of a subject beyond %s: remove its %s",
			r.Stream, r.settings[natstopology.MaxPerSubject], natstopology.MaxPerSubject)
	case load.Messages > 0 && r.wouldEvict(total):
		return fmt.Errorf("stream %q deletes its oldest messages when it is full, and %d more may not fit: raise its limit, move fewer messages",
			r.Stream, load.Messages)
	}
	return nil
}

// isWorkQueue reports whether each subject of the stream has at most one consumer.
func (r *Route) isWorkQueue() bool {
	return r.settings[natstopology.Retention] == natstopology.RetentionWorkQueue
}

func (r *Route) hasInterestRetention() bool {
	return r.settings[natstopology.Retention] == natstopology.RetentionInterest
}

// SubjectOf returns the subject of a message's copy. It refuses a subject that the stream would not store or deliver.
func (r *Route) SubjectOf(m *Message) (string, error) {
	subjects := natstopology.ListOf(r.settings, natstopology.Subjects)
	subject := cmp.Or(r.Subject, m.OriginalSubject())
	if len(r.sources) > 0 && (len(subjects) == 0 || r.Subject == "" && subject != "" && !natstopology.OverlapsAny(subjects, subject)) {
		return "", fmt.Errorf("stream %q gets these messages only from %s: %s, such as %s, whose other consumers then "+
			"receive them too", r.Stream, topology.QuotedList(r.sources), transfer.ChooseTarget, r.sources[0])
	}
	if err := r.checkFailedConsumer(m); err != nil {
		return "", err
	}
	targetSubjects := subjects
	if filter := r.filters[r.Consumer]; len(filter) > 0 {
		targetSubjects = filter
	}
	if subject == "" || r.Subject == "" && (r.Redirect || r.Consumer == "") &&
		!natstopology.OverlapsAny(targetSubjects, subject) {
		if len(targetSubjects) != 1 || !natstopology.IsLiteral(targetSubjects[0]) {
			return "", fmt.Errorf("the message records no subject that fits the target, and stream %q has several: "+
				"name a subject as the routing key", r.Stream)
		}
		subject = targetSubjects[0]
	}
	if natstopology.ValidateSubject(subject) != nil || !natstopology.IsLiteral(subject) || !natstopology.OverlapsAny(subjects, subject) {
		return "", &subjectError{subject, fmt.Sprintf("stream %q does not store it", r.Stream)}
	}
	var readers []string
	for name := range r.filters {
		if r.receives(name, subject) {
			readers = append(readers, name)
		}
	}
	switch {
	case r.AcceptLoss:
	case r.Consumer != "" && !slices.Contains(readers, r.Consumer):
		return "", &subjectError{subject, fmt.Sprintf("it is outside the filter of consumer %q", r.Consumer)}
	case r.hasInterestRetention() && len(readers) == 0:
		return "", &subjectError{subject, fmt.Sprintf("stream %q has no consumer for it, and would drop the message", r.Stream)}
	}
	for _, name := range readers {
		if r.Consumer != "" && name != r.Consumer && !slices.Contains(r.otherReceivers, name) {
			r.otherReceivers = append(r.otherReceivers, name)
		}
	}
	return subject, nil
}

type subjectError struct{ subject, reason string }

func (e *subjectError) Error() string {
	return fmt.Sprintf("cannot publish to subject %q: %s; name another subject as the routing key", e.subject, e.reason)
}

// SameReason reports whether two messages failed for the same reason. Subjects are ignored, because each may have its
// own.
func SameReason(a, b error) bool {
	x, okX := errors.AsType[*subjectError](a)
	y, okY := errors.AsType[*subjectError](b)
	return okX && okY && x.reason == y.reason || a.Error() == b.Error()
}

// Warnings name the other consumers that receive the messages routed so far.
func (r *Route) Warnings() []string {
	switch {
	case r.Consumer != "" && r.listErr != nil && !r.isWorkQueue():
		return []string{
			fmt.Sprintf("other consumers of stream %q may receive these messages again; they cannot be listed: %v.",
				r.Stream, r.listErr),
		}
	case len(r.otherReceivers) > 0:
		text := fmt.Sprintf("other consumers of stream %q also receive these messages: %s.", r.Stream,
			topology.QuotedList(slices.Sorted(slices.Values(r.otherReceivers))))
		if r.hasMarked {
			text += transfer.SkipNote
		}
		return []string{text + r.marker.DoubtNote()}
	}
	return nil
}

// Copy returns the copy of a message, with the id by which the stream drops duplicates.
func (r *Route) Copy(m *Message, id string) (*nats.Msg, error) {
	subject, err := r.SubjectOf(m)
	if err != nil {
		return nil, err
	}
	out := &nats.Msg{Subject: subject, Header: m.copyHeader(r.ExcludedHeaders), Data: m.Data}
	out.Header.Set(natstopology.HeaderMessageID, id)
	out.Header.Del(topology.HeaderReplayMark)
	r.shrink(m, out)
	if r.Replay {
		r.countReplay(out)
		r.addMark(m, out)
	}
	if size, limit := out.Size()-len(subject), r.conn.MaxPayload(); int64(size) > limit {
		return nil, fmt.Errorf("the message with its headers exceeds the server's limit of %d bytes: raise max_payload", limit)
	}
	return out, nil
}

// countReplay increments the replay count in a copy's header. It removes that header if the copy would be too large
// with it.
func (r *Route) countReplay(out *nats.Msg) {
	n := topology.Replays(out.Header.Get(topology.HeaderReplays)) + 1
	out.Header.Set(topology.HeaderReplays, strconv.Itoa(int(n)))
	if !r.fits(out) {
		out.Header.Del(topology.HeaderReplays)
	}
}

// maxHeaderBytes is JetStream's limit for the headers of a message.
const maxHeaderBytes = math.MaxUint16

// fits reports whether the server and the stream accept a copy of this size.
func (r *Route) fits(out *nats.Msg) bool {
	size, limit := int64(out.Size()-len(out.Subject)), natstopology.LimitOf(r.settings, natstopology.MaxMessageSize)
	headersFit := size-int64(len(out.Data)) <= maxHeaderBytes
	return headersFit && size <= r.conn.MaxPayload() && (limit <= 0 || size <= limit)
}

// Publish sends up to [Window] copies in order, and returns nil for each that the stream has stored. It sends no copy
// for which the stream would delete a needed message.
func (r *Route) Publish(copies []*nats.Msg) []error {
	errs, storedCount := make([]error, len(copies)), 0
	// Read the stream's state first if losses must be counted, or if any load at all could make it delete old messages.
	if r.AcceptLoss || r.wouldEvict(Load{math.MaxUint64, math.MaxUint64}) {
		before, err := r.readState()
		copies = copies[:r.countFitting(before, copies)]
		if err != nil {
			copies = nil
		}
		for i := len(copies); i < len(errs); i++ {
			errs[i] = fmt.Errorf("publishing to stream %q: %w", r.Stream, cmp.Or(err, ErrFull))
		}
		if r.AcceptLoss && len(copies) > 0 {
			defer func() { r.recordRemovals(before, storedCount) }()
		}
	}
	for i, a := range pipeline(r.conn, copies) {
		// Treat an ack from another stream, or without a sequence, as a failure. A cluster can report a duplicate that
		// it has not stored.
		if a.err == nil && (a.Stream != r.Stream || a.Sequence == 0) {
			a.err = errors.New("the stream did not store the message; try again after its duplicate window")
		}
		if a.err != nil {
			errs[i] = fmt.Errorf("publishing to stream %q: %w", r.Stream, a.err)
		} else if !a.Duplicate {
			storedCount++
		}
	}
	return errs
}

// IsFatal reports whether an error of [Route.Publish] would also hit the next messages.
func IsFatal(err error) bool {
	_, denied := errors.AsType[*natsapi.PermissionError](err)
	return denied || errors.Is(err, ErrFull) || errors.Is(err, ErrUnconfirmed) || errors.Is(err, nats.ErrConnectionClosed)
}
