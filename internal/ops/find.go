package ops

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/connerr"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/retrying"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/plural"
)

// ReadHoldQueues is the remedy for a retry that only a hold queue can show.
const ReadHoldQueues transfer.Remedy = "pass --hold-queues"

// FindOptions say which message [Find] looks for, and where.
type FindOptions struct {
	// ID is the id that a log or a dead letter shows, or the publisher's id.
	ID     string
	Topics []topology.Manifest
	// Places are as in [NewTopicSet].
	Places   []Discovered
	Replicas Replicas
	Open     Opener
	// ReadsHoldQueues also scans the hold queues, which can use up deliveries of their retries.
	ReadsHoldQueues bool
	Progress        SetProgress
}

// Trace says what happened to a message. It is also the JSON output.
type Trace struct {
	ID string `json:"id"`
	// Topics has an entry for each topic in which the message was found.
	Topics []TopicTrace `json:"topics"`
	// RememberedSince is the time from which all replicas that keep outcomes remember them.
	RememberedSince time.Time `json:"remembered_since,omitzero"`
	// IsIncomplete says that a replica or a queue has not told all that it may know. Notes say why.
	IsIncomplete bool     `json:"incomplete"`
	Notes        []string `json:"notes"`
}

// Spell puts the remedies of the notes in a program's wording.
func (t *Trace) Spell(spelling transfer.Spelling) {
	for i, note := range t.Notes {
		t.Notes[i] = spelling.Text(note)
	}
}

// note adds a note once.
func (t *Trace) note(format string, args ...any) {
	t.Notes = appendNew(t.Notes, connerr.Redact(fmt.Sprintf(format, args...)))
}

// noteGap adds a note that makes the result incomplete.
func (t *Trace) noteGap(format string, args ...any) {
	t.IsIncomplete = true
	t.note(format, args...)
}

// finder is one run of [Find].
type finder struct {
	FindOptions
	trace Trace
	// ids starts with ID, and continues with the other ids that the message is known to have had.
	ids []string
	// evidence has an entry for each of Topics, and then for the dead letters of no known topic.
	evidence []*evidence
}

// Find traces a message. It asks the replicas first, and reads only the queues of the topics that they leave in doubt.
// It never reads a work queue.
func Find(ctx context.Context, o FindOptions) (Trace, error) {
	if isBlank(o.ID) {
		return Trace{}, Invalidf("the id is empty: give it a value")
	}

	f := &finder{FindOptions: o, ids: []string{o.ID}, trace: Trace{ID: o.ID, Topics: []TopicTrace{}, Notes: []string{}}}
	for _, m := range o.Topics {
		isSame := func(e *evidence) bool { return isSameTopic(e.manifest, m) }
		if !slices.ContainsFunc(f.evidence, isSame) {
			f.evidence = append(f.evidence, &evidence{manifest: m})
		}
	}

	if err := f.askReplicas(ctx); err != nil {
		return Trace{}, err
	}
	if err := f.scanQueues(ctx); err != nil {
		return Trace{}, err
	}

	for _, e := range f.evidence {
		if topic, isFound := e.conclude(); isFound {
			f.trace.Topics = append(f.trace.Topics, topic)
		}
	}
	f.noteLimits()
	return f.trace, context.Cause(ctx)
}

func isSameTopic(a, b topology.Manifest) bool {
	return a.Topic == b.Topic && a.WorkQueue.Name == b.WorkQueue.Name && a.Group() == b.Group() && PlaceOf(a) == PlaceOf(b)
}

// addIDs adds further ids of the message, and reports whether any is new.
func (f *finder) addIDs(ids []string) (isNew bool) {
	for _, id := range ids {
		if id != "" && len(f.ids) < retrying.MaxIDs && !slices.Contains(f.ids, id) {
			f.ids = append(f.ids, id)
			isNew = true
		}
	}
	return isNew
}

// noteLimits says where the message could be without being found.
func (f *finder) noteLimits() {
	t := &f.trace
	isFound := len(t.Topics) > 0

	if len(f.Replicas.Addresses) == 0 {
		t.note("only the instances know a message's attempts, and whether it runs or was acked: %s.", passReplicas)
	}
	if isFound {
		return
	}

	if since := t.RememberedSince; !since.IsZero() {
		t.note("the instances remember outcomes since %s (%s ago). An earlier ack is forgotten, and so is an ack by an "+
			"instance that has stopped.", since.UTC().Format(time.RFC3339),
			topology.FormatDuration(max(0, time.Since(since)).Truncate(time.Second)))
	}
	t.note("the work %s not read. The message may still wait there.", plural.Of(len(f.Topics), "queue was", "queues were"))

	hasHoldQueues := func(m topology.Manifest) bool { return len(m.HoldQueues) > 0 }
	if !f.ReadsHoldQueues && slices.ContainsFunc(f.Topics, hasHoldQueues) {
		t.note("the hold queues were not read, because a scan can use up deliveries. To read them, %s.", ReadHoldQueues)
	}
}
