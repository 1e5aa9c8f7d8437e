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
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/brokers"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/plural"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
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
// Later calls compare with the previous call's measurement instead.
func (b *Broker) Statuses(ctx context.Context, manifests []topology.Manifest) ([]ops.Status, error) {
	c, err := b.connect(ctx)
	if err != nil {
		return nil, err
	}
	return c.statuses(ctx, &b.watcher, manifests)
}

// measurement holds the data from which one call builds the statuses of all its topics.
type measurement struct {
	now      time.Time
	verdicts map[*backlog]stallVerdict
	// recentRetries has the number of records that each topic's first hold queue received within [ops.FlowWindow].
	recentRetries map[string]int64
	// minInSync has min.insync.replicas of each under-replicated Kafka topic.
	minInSync map[string]int64
}

func (c *conn) statuses(ctx context.Context, w *watcher, manifests []topology.Manifest) ([]ops.Status, error) {
	var allBacklogs []*backlog
	topicBacklogs := make([][]*backlog, len(manifests))
	for i, m := range manifests {
		topicBacklogs[i] = backlogsOf(m)
		allBacklogs = append(allBacklogs, topicBacklogs[i]...)
	}
	r, err := c.watch(ctx, w, allBacklogs)
	if err != nil {
		return nil, err
	}
	r.recentRetries, r.minInSync = c.recentRetries(ctx, manifests, allBacklogs, r.now), c.minInSync(ctx, allBacklogs)
	statuses := make([]ops.Status, len(manifests))
	for i, m := range manifests {
		statuses[i] = r.status(m, topicBacklogs[i])
	}
	return statuses, nil
}

// backlogsOf returns an unmeasured backlog for each Kafka topic of a manifest, starting with the work topic. A backlog
// describes the records that the consumer group has not settled, that is, not finished processing.
func backlogsOf(m topology.Manifest) (backlogs []*backlog) {
	for _, part := range kafkatopology.Parts(m) {
		b := &backlog{Part: part}
		if part.Role == topology.RoleWork {
			b.ageThreshold = ops.FlowWindow
		} else if part.Wait > 0 {
			b.ageThreshold = part.Wait + ops.FlowWindow
		}
		backlogs = append(backlogs, b)
	}
	return backlogs
}

// watch measures backlogs. On a watcher's first use, it repeats the measurement until it knows whether each backlog is
// stalled.
func (c *conn) watch(ctx context.Context, w *watcher, backlogs []*backlog) (r measurement, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	isNew := w.observations == nil
	for start := time.Now(); ; {
		r.now = time.Now()
		if _, err := c.measure(ctx, backlogs, r.now); err != nil {
			return r, err
		}
		r.verdicts = w.detectStalls(backlogs, r.now)
		isUndecided := slices.ContainsFunc(backlogs, func(b *backlog) bool { return r.verdicts[b].isUndecided })
		if !isNew || !isUndecided || r.now.Sub(start) > stallTimeout+watchInterval {
			return r, nil
		}
		if err := sleep.For(ctx, watchInterval); err != nil {
			return r, err
		}
	}
}

func (c *conn) recentRetries(
	ctx context.Context, manifests []topology.Manifest, backlogs []*backlog, now time.Time,
) map[string]int64 {
	counts, holdLogs := map[string]int64{}, topicLogs{}
	for _, m := range manifests {
		if len(m.HoldQueues) > 0 {
			counts[m.HoldQueues[0].Name] = 0
		}
	}
	holdBacklogs := map[string]*backlog{}
	for _, b := range backlogs {
		if _, isFirstHold := counts[b.Topic]; isFirstHold && b.measureErr == nil {
			holdLogs[b.Topic], holdBacklogs[b.Topic] = new(*b.topicLog), b
		}
	}
	since := now.Add(-ops.FlowWindow).UnixMilli()
	for name, offsets := range holdLogs.offsets(ctx, c.client, func(string) int64 { return since }) {
		for _, s := range holdBacklogs[name].partitionBacklogs {
			if offsets[s.id] >= 0 {
				counts[name] += max(0, s.end-offsets[s.id])
			}
		}
	}
	return counts
}

// minInSync reads min.insync.replicas of the under-replicated topics. It leaves out a topic whose configs cannot be
// read.
func (c *conn) minInSync(ctx context.Context, backlogs []*backlog) map[string]int64 {
	isUnderReplicated := func(p kmsg.MetadataResponseTopicPartition) bool { return len(p.ISR) < len(p.Replicas) }
	var names []string
	for _, b := range backlogs {
		if slices.ContainsFunc(b.partitions, isUnderReplicated) && len(b.offlinePartitions()) == 0 &&
			!slices.Contains(names, b.Topic) {
			names = append(names, b.Topic)
		}
	}
	topics, _ := kafkaadmin.ReadTopics(ctx, c.client, names...)
	minimums := map[string]int64{}
	for name, t := range topics {
		minimums[name], _ = strconv.ParseInt(t.Configs[kafkatopology.MinInSync], 10, 64)
	}
	return minimums
}

func (r measurement) status(m topology.Manifest, backlogs []*backlog) ops.Status {
	queues := make([]ops.Queue, len(backlogs))
	notes := []string{"On Kafka, messages are the records that the group has not settled. Its lag is higher while a " +
		"retry waits."}
	for i, b := range backlogs {
		q := &queues[i]
		*q = r.queueStatus(m, b)
		notes = append(notes, b.deletionNotes(m)...)
		if !b.IsFailureQueue() {
			notes = append(notes, r.reportProblems(m, &queues[0], q, b)...)
		}
	}
	if len(m.HoldQueues) > 0 && backlogs[0].Role == topology.RoleWork {
		settledCount, recentRetries := backlogs[0].countRecentlySettled(), r.recentRetries[m.HoldQueues[0].Name]
		// Report an outage if at least 90% of the recently settled records went to the first hold queue for a retry.
		if settledCount >= ops.ManyMessages && recentRetries*10 >= settledCount*9 {
			queues[0].ReportOutage(fmt.Sprintf("it handled %s in the last %s and hold queue %q received %s",
				ops.MessageCount(settledCount), topology.FormatDuration(ops.FlowWindow), m.HoldQueues[0].Name,
				ops.FormatCount(recentRetries)))
		}
	}
	status := ops.NewStatus(m, queues, notes...)
	status.DueIncludesRunning = true
	if m.Discovery != nil && m.ConsumerGroup != "" {
		// Show the work queue's name, which includes the group. Otherwise all groups of a Kafka topic would have the
		// same title.
		status.Topic = m.WorkQueue.Name
	}
	return status
}

// queueStatus converts a backlog to the state and message counts of its queue.
func (r measurement) queueStatus(m topology.Manifest, b *backlog) ops.Queue {
	q := ops.Queue{Role: b.Role, Name: b.Topic, Objects: []string{b.Topic, kafkatopology.GroupObject(b.Topic, b.Group)}}
	if work := m.WorkQueue.Kafka; work != nil && work.Topic == b.Topic {
		q.Name = m.WorkQueue.Name
	} else {
		q.SharesConsumers = b.Role == topology.RoleWork
	}
	q.Manifest = topology.ManifestQueue{Name: q.Name, Kafka: &b.KafkaQueue}
	if b.Role == topology.RoleHold {
		q.Delay = new(topology.Duration(b.Wait))
	}
	q.State = r.state(b)
	switch {
	case kafkaapi.IsMissing(b.err):
		q.Missing = true
		return q
	case b.measureErr != nil:
		q.UncheckedReason = b.measureErr.Error()
		return q
	case len(b.offlinePartitions()) > 0:
		return q
	}
	q.Due = b.countDue(r.now)
	var messages, delayed, unacked int64
	hasConsumers := b.group.Consumes(b.Topic)
	for _, s := range b.partitionBacklogs {
		messages += s.messages()
		for _, run := range s.Unsettled {
			if n := s.Count(max(run.From, s.start), min(run.To, s.end)); run.Due.After(r.now) {
				delayed += n
			} else if hasConsumers {
				unacked += n
			}
		}
		hasOldest := s.oldest.Unix() > 0 && (b.IsFailureQueue() || len(s.Unsettled) == 0)
		if hasOldest && (q.Oldest.IsZero() || s.oldest.Before(q.Oldest)) {
			q.Oldest = s.oldest
		}
	}
	switch {
	case b.Role == topology.RoleHold:
		// Leave q.Consumers nil: consumers on a hold queue are reported as a problem, but on Kafka they are normal.
		q.Messages, q.Unacked, q.Ready = &messages, new(int64(0)), &messages
		return q
	case len(m.HoldQueues) == 0:
		q.Delayed = &delayed
	default:
		delayed, unacked = 0, unacked+delayed
	}
	q.Messages, q.Unacked, q.Ready, q.Consumers = &messages, &unacked, new(messages-delayed-unacked), new(0)
	q.UnackedExcludesRetries = true
	if hasConsumers {
		q.Consumers = &b.group.Members
	}
	return q
}

// state describes a Kafka topic that cannot be read or written.
func (r measurement) state(b *backlog) string {
	if offline := b.offlinePartitions(); len(offline) > 0 {
		return "offline in " + partitionList(offline)
	}
	var belowMinimum []int32
	for _, p := range b.partitions {
		if int64(len(p.ISR)) < min(r.minInSync[b.Topic], int64(len(p.Replicas))) {
			belowMinimum = append(belowMinimum, p.Partition)
		}
	}
	if len(belowMinimum) > 0 {
		return "below " + kafkatopology.MinInSync + " in " + partitionList(belowMinimum)
	}
	return ""
}

// reportProblems finds the problems of q, a work or hold queue, and adds them to the topic's work queue. It returns
// notes.
func (r measurement) reportProblems(m topology.Manifest, work, q *ops.Queue, b *backlog) (notes []string) {
	addStall := func(format string, args ...any) {
		subject := fmt.Sprintf("%s %q ", ops.RoleName(q.Role), q.Name)
		work.Stalls = append(work.Stalls, subject+fmt.Sprintf(format, args...))
	}
	anyPartition := func(matches func(partitionBacklog) bool) bool {
		return slices.ContainsFunc(b.partitionBacklogs, matches)
	}
	hasConsumers, v, failedCount := b.group.Consumes(b.Topic), r.verdicts[b], b.countTrailingFailures()
	mostWaiting := b.mostWaiting(r.now)
	fullAdvice := fmt.Sprintf(
		"It is full at %s messages, or at %s or 64 MiB if it must keep their bodies. That blocks other messages; "+
			"if its health says so, %s",
		ops.FormatCount(redeliver.DefaultMaxRetrying), ops.FormatCount(redeliver.DefaultMaxWaiting),
		brokers.RetryBacklogAdvice(m))
	for _, f := range b.findings() {
		work.ReportFinding(f)
	}
	switch {
	case q.Messages == nil:
	case !hasConsumers && b.Role == topology.RoleHold && *q.Messages > 0:
		addStall("has %s and no consumers in group %q", ops.MessageCount(*q.Messages), b.Group)
	case v.isRebalanceStuck:
		text := fmt.Sprintf("group %q has been rebalancing for %s or more: look for a member that hangs or "+
			"keeps restarting", b.Group, topology.FormatDuration(stallTimeout))
		if !slices.Contains(work.Problems, text) {
			work.Problems = append(work.Problems, text)
		}
	case hasConsumers && mostWaiting >= maxWaiting(m)*9/10 && *q.Ready > 0:
		addStall("has a consumer that is full of messages that wait for a retry (%s), which blocks other messages: %s",
			ops.FormatCount(mostWaiting), brokers.RetryBacklogAdvice(m))
	case hasConsumers && anyPartition(partitionBacklog.omitsRetries):
		addStall("has a consumer in which over %s messages wait for a retry. %s", ops.FormatCount(mostWaiting), fullAdvice)
	case hasConsumers && failedCount >= ops.ManyMessages:
		addStall("has partitions whose latest %s all failed: check the logs of its consumers for the cause",
			ops.MessageCount(failedCount))
	case len(v.stalledPartitions) > 0 && mostWaiting > 0:
		addStall("makes no progress in %s, and a consumer has %s waiting for a retry. %s. Otherwise check whether "+
			"its consumers hang, or a transaction is open", partitionList(v.stalledPartitions), ops.MessageCount(mostWaiting),
			fullAdvice)
	case len(v.stalledPartitions) > 0:
		addStall("has messages in %s that are more than %s late, and group %q committed none of them in the last %s: check "+
			"whether its consumers hang or are full, or a transaction is open", partitionList(v.stalledPartitions),
			topology.FormatDuration(ops.FlowWindow), b.Group, topology.FormatDuration(stallTimeout))
	}
	guessNote := fmt.Sprintf("a single unread offset at the end of a partition of %q was taken for a transaction marker; "+
		"allow the user Read on the topic to make sure", b.Topic)
	switch isGapGuessed := anyPartition(func(s partitionBacklog) bool { return s.isGapGuessed }); {
	case anyPartition(func(s partitionBacklog) bool { return s.isMetadataFull }):
		q.UncheckedReason = fmt.Sprintf("more retries wait in %q than a commit can list, "+
			"so messages may count as unfinished even if they were handled: %s", q.Name, brokers.FullCommitAdvice(m))
	case isGapGuessed && !hasConsumers && !m.Paused:
		q.UncheckedReason = guessNote
	case isGapGuessed:
		notes = append(notes, guessNote+".")
	}
	return notes
}

// maxWaiting returns how many waiting messages surely fill a consumer. It is full earlier if the topic's retention
// makes it keep their bodies. The partitions then stall.
func maxWaiting(m topology.Manifest) int64 {
	if m.Sequence != nil {
		return redeliver.DefaultMaxWaiting
	}
	return redeliver.DefaultMaxRetrying
}

// partitionList names the first few partitions.
func partitionList(ids []int32) string {
	const maxListed = 5
	text := strings.ReplaceAll(strings.Trim(fmt.Sprint(ids[:min(maxListed, len(ids))]), "[]"), " ", ", ")
	if len(ids) > maxListed {
		text += fmt.Sprintf(" and %d more", len(ids)-maxListed)
	}
	return plural.Of(len(ids), "partition ", "partitions ") + text
}
