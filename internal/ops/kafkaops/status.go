package kafkaops

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/verify"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/sleep"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/brokers"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
)

func (t *topic) Verify(ctx context.Context) (verify.Report, error) {
	return kafkaadmin.Verify(ctx, t.client, t.m)
}

func (t *topic) Status(ctx context.Context) (ops.Status, error) {
	statuses, err := t.statuses(ctx, new(watcher), []topology.Manifest{t.m})
	if err != nil {
		return ops.Status{}, err
	}
	return statuses[0], nil
}

// Statuses returns the status of each topic. The first call takes up to ten seconds longer if a group seems stuck.
// Later calls compare with the one before.
func (b *Broker) Statuses(ctx context.Context, manifests []topology.Manifest) ([]ops.Status, error) {
	c, err := b.connect(ctx)
	if err != nil {
		return nil, err
	}
	return c.statuses(ctx, &b.watcher, manifests)
}

// reading is what all statuses of one call are made of.
type reading struct {
	now      time.Time
	verdicts map[*backlog]verdict
	// retried has the number of records that each first hold queue received lately.
	retried map[string]int64
	// minInSync has that config of the Kafka topics that lack replicas.
	minInSync map[string]int64
}

func (c *conn) statuses(ctx context.Context, w *watcher, manifests []topology.Manifest) ([]ops.Status, error) {
	var all []*backlog
	own := make([][]*backlog, len(manifests))
	for i, m := range manifests {
		own[i] = backlogsOf(m)
		all = append(all, own[i]...)
	}
	r, err := c.watch(ctx, w, all)
	if err != nil {
		return nil, err
	}
	r.retried, r.minInSync = c.retried(ctx, manifests, all, r.now), c.minInSync(ctx, all)
	statuses := make([]ops.Status, len(manifests))
	for i, m := range manifests {
		statuses[i] = r.status(m, own[i])
	}
	return statuses, nil
}

// backlogsOf lists a topic's backlogs, the work topic's first.
func backlogsOf(m topology.Manifest) (backlogs []*backlog) {
	for _, part := range kafkatopology.Parts(m) {
		b := &backlog{Part: part}
		if part.Role == topology.RoleWork {
			b.age = ops.FlowWindow
		} else if part.Wait > 0 {
			b.age = part.Wait + ops.FlowWindow
		}
		backlogs = append(backlogs, b)
	}
	return backlogs
}

// watch measures backlogs. A new watcher repeats that until it knows whether each of them moves.
func (c *conn) watch(ctx context.Context, w *watcher, backlogs []*backlog) (r reading, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	isNew := w.seen == nil
	for began := time.Now(); ; {
		r.now = time.Now()
		if _, err := c.measure(ctx, backlogs, r.now); err != nil {
			return r, err
		}
		r.verdicts = w.judge(backlogs, r.now)
		open := slices.ContainsFunc(backlogs, func(b *backlog) bool { return r.verdicts[b].open })
		if !isNew || !open || r.now.Sub(began) > watchTime+watchInterval {
			return r, nil
		}
		if err := sleep.For(ctx, watchInterval); err != nil {
			return r, err
		}
	}
}

func (c *conn) retried(
	ctx context.Context, manifests []topology.Manifest, backlogs []*backlog, now time.Time,
) map[string]int64 {
	counts, holds := map[string]int64{}, logs{}
	for _, m := range manifests {
		if len(m.HoldQueues) > 0 {
			counts[m.HoldQueues[0].Name] = 0
		}
	}
	measured := map[string]*backlog{}
	for _, b := range backlogs {
		if _, wanted := counts[b.Topic]; wanted && b.unseen == nil {
			holds[b.Topic], measured[b.Topic] = new(*b.log), b
		}
	}
	since := now.Add(-ops.FlowWindow).UnixMilli()
	for name, offsets := range holds.offsets(ctx, c.client, func(string) int64 { return since }) {
		for _, s := range measured[name].shares {
			if offsets[s.id] >= 0 {
				counts[name] += max(0, s.end-offsets[s.id])
			}
		}
	}
	return counts
}

// minInSync leaves out a topic whose configs cannot be read.
func (c *conn) minInSync(ctx context.Context, backlogs []*backlog) map[string]int64 {
	lacks := func(p kmsg.MetadataResponseTopicPartition) bool { return len(p.ISR) < len(p.Replicas) }
	var names []string
	for _, b := range backlogs {
		if slices.ContainsFunc(b.partitions, lacks) && len(b.offline()) == 0 && !slices.Contains(names, b.Topic) {
			names = append(names, b.Topic)
		}
	}
	topics, _ := kafkaadmin.ReadTopics(ctx, c.client, names...)
	least := map[string]int64{}
	for name, t := range topics {
		least[name], _ = strconv.ParseInt(t.Configs[kafkatopology.MinInSync], 10, 64)
	}
	return least
}

func (r reading) status(m topology.Manifest, backlogs []*backlog) ops.Status {
	queues := make([]ops.Queue, len(backlogs))
	notes := []string{"On Kafka, messages are the records that the group has not settled. Its lag is higher while a " +
		"retry waits."}
	for i, b := range backlogs {
		q := &queues[i]
		*q = r.queue(m, b)
		if !b.KeepsFailures() {
			notes = append(notes, r.report(m, &queues[0], q, b)...)
		}
	}
	if len(m.HoldQueues) > 0 && backlogs[0].Role == topology.RoleWork {
		handled, retried := backlogs[0].handledLately(), r.retried[m.HoldQueues[0].Name]
		if handled >= ops.ManyMessages && retried*10 >= handled*9 {
			queues[0].ReportOutage(fmt.Sprintf("it handled %s in the last %s and hold queue %q received %s",
				ops.MessageCount(handled), topology.FormatDuration(ops.FlowWindow), m.HoldQueues[0].Name, ops.Count(retried)))
		}
	}
	status := ops.NewStatus(m, queues, notes...)
	status.CountsRunning = true
	if m.Discovery != nil && m.ConsumerGroup != "" {
		status.Topic = m.WorkQueue.Name // the groups of a Kafka topic would look alike
	}
	return status
}

// queue counts a backlog.
func (r reading) queue(m topology.Manifest, b *backlog) ops.Queue {
	q := ops.Queue{Role: b.Role, Name: b.Topic, Objects: []string{b.Topic, kafkatopology.GroupObject(b.Topic, b.Group)}}
	if work := m.WorkQueue.Kafka; work != nil && work.Topic == b.Topic {
		q.Name = m.WorkQueue.Name
	}
	if q.Manifest = (topology.ManifestQueue{Name: q.Name, Kafka: &b.KafkaQueue}); b.Role == topology.RoleHold {
		q.Delay = new(topology.Duration(b.Wait))
	}
	switch q.State = r.state(b); {
	case kafkaapi.IsMissing(b.err):
		q.Missing = true
		return q
	case b.unseen != nil:
		q.Unseen = b.unseen.Error()
		return q
	case len(b.offline()) > 0:
		return q
	}
	q.Due = b.due(r.now)
	var messages, delayed, unacked int64
	consumed := b.group.Consumes(b.Topic)
	for _, s := range b.shares {
		messages += s.messages()
		for _, run := range s.Unsettled {
			if n := s.Count(max(run.From, s.start), min(run.To, s.end)); run.Due.After(r.now) {
				delayed += n
			} else if consumed {
				unacked += n
			}
		}
		known := s.oldest.Unix() > 0 && (b.KeepsFailures() || len(s.Unsettled) == 0)
		if known && (q.Oldest.IsZero() || s.oldest.Before(q.Oldest)) {
			q.Oldest = s.oldest
		}
	}
	switch {
	case b.Role == topology.RoleHold: // its consumers wait for the delay, which those of other brokers would skip
		q.Messages, q.Unacked, q.Ready = &messages, new(int64(0)), &messages
		return q
	case len(m.HoldQueues) == 0:
		q.Delayed = &delayed
	default:
		delayed, unacked = 0, unacked+delayed
	}
	q.Messages, q.Unacked, q.Ready, q.Consumers = &messages, &unacked, new(messages-delayed-unacked), new(0)
	if q.CountsWaiting = true; consumed {
		q.Consumers = &b.group.Members
	}
	return q
}

// state describes a Kafka topic that cannot be read or written.
func (r reading) state(b *backlog) string {
	if offline := b.offline(); len(offline) > 0 {
		return "offline in " + partitionList(offline)
	}
	var short []int32
	for _, p := range b.partitions {
		if int64(len(p.ISR)) < min(r.minInSync[b.Topic], int64(len(p.Replicas))) {
			short = append(short, p.Partition)
		}
	}
	if len(short) > 0 {
		return "below " + kafkatopology.MinInSync + " in " + partitionList(short)
	}
	return ""
}

// report adds the problems of a queue that consumers read to the work queue, and returns notes.
func (r reading) report(m topology.Manifest, work, q *ops.Queue, b *backlog) (notes []string) {
	say := func(format string, args ...any) {
		subject := fmt.Sprintf("%s %q ", ops.RoleName(q.Role), q.Name)
		work.Stalls = append(work.Stalls, subject+fmt.Sprintf(format, args...))
	}
	some := func(is func(share) bool) bool { return slices.ContainsFunc(b.shares, is) }
	consumed, v, failed := b.group.Consumes(b.Topic), r.verdicts[b], b.latestFailed()
	for _, f := range b.findings() {
		work.Problems = append(work.Problems, f.Consequence+" "+f.Fix)
	}
	switch {
	case q.Messages == nil:
	case !consumed && b.Role == topology.RoleHold && *q.Messages > 0:
		say("has %s and no consumers in group %q", ops.MessageCount(*q.Messages), b.Group)
	case v.rebalancing:
		text := fmt.Sprintf("group %q has been rebalancing for %s or more: look for a member that hangs or "+
			"keeps restarting", b.Group, topology.FormatDuration(watchTime))
		if !slices.Contains(work.Problems, text) {
			work.Problems = append(work.Problems, text)
		}
	case consumed && failed >= ops.ManyMessages:
		say("has partitions whose latest %s all failed: check the logs of its consumers for the cause",
			ops.MessageCount(failed))
	case len(v.stalled) > 0:
		say("has messages in %s that are more than %s late, and group %q committed none of them in the last %s: check "+
			"whether its consumers hang or are full, or a transaction is open", partitionList(v.stalled),
			topology.FormatDuration(ops.FlowWindow), b.Group, topology.FormatDuration(watchTime))
	}
	guess := fmt.Sprintf("a single unread offset at the end of a partition of %q was taken for a transaction marker; "+
		"allow the user Read on the topic to make sure", b.Topic)
	switch guessed := some(func(s share) bool { return s.guessed }); {
	case some(func(s share) bool { return s.full }):
		q.Unseen = fmt.Sprintf("more retries wait in %q than a commit can list, so later messages count as ready even if "+
			"they were handled: %s", q.Name, brokers.FullRemedy(m))
	case guessed && !consumed && !m.Paused:
		q.Unseen = guess
	case guessed:
		notes = append(notes, guess+".")
	}
	return notes
}

// partitionList names the first few partitions.
func partitionList(ids []int32) string {
	const most = 5
	text := strings.ReplaceAll(strings.Trim(fmt.Sprint(ids[:min(most, len(ids))]), "[]"), " ", ", ")
	if len(ids) > most {
		text += fmt.Sprintf(" and %d more", len(ids)-most)
	}
	return ops.Plural(len(ids), "partition ", "partitions ") + text
}
