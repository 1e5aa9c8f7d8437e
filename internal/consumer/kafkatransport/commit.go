package kafkatransport

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/cursor"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/progress"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

// commitInterval is the pause between commits. A crash repeats the work of about this long.
const commitInterval = 200 * time.Millisecond

// A commit reads all entries. So each entriesPerInterval of them add a commitInterval, up to maxCommitInterval.
const (
	entriesPerInterval = 25_000
	maxCommitInterval  = time.Second
)

// rebalancePause is the pause before a commit is repeated that met the end of a rebalance.
const rebalancePause = 50 * time.Millisecond

// snapshot is a partition's progress to commit. stateVersion and stateAcks are the partition's counters when the
// snapshot was taken.
type snapshot struct {
	*partition
	state        progress.State
	stateVersion uint64
	stateAcks    int
}

func (p *partition) snapshot(isFinal bool) snapshot {
	return snapshot{p, p.state(isFinal), p.version, p.acks}
}

// commitRegularly commits the partitions that have changed, until the session ends.
func (m *member) commitRegularly() {
	s := m.s
	ticker := time.NewTicker(commitInterval)
	defer ticker.Stop()
	for interval := commitInterval; ; {
		if wanted := s.commitInterval(); wanted != interval {
			interval = wanted
			ticker.Reset(interval)
		}
		select {
		case <-s.lifetime.Done():
			return
		case <-ticker.C:
		case <-m.commitRequests:
		}
		if err := m.commitChanges(); kafkaapi.IsDenied(err) {
			s.fail(err)
		} else if err != nil {
			s.b.log.Debug("a commit failed; will try again", "group", m.group, "error", err)
			// Ignore the error: if the session has ended, the next select returns.
			_ = sleep.For(s.lifetime, commitInterval)
		}
	}
}

func (s *session) commitInterval() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	return min(commitInterval*time.Duration(1+s.unsettled.entries()/entriesPerInterval), maxCommitInterval)
}

func (m *member) commitChanges() error {
	m.commitLock <- struct{}{}
	defer func() { <-m.commitLock }()
	// The end of the session does not cancel the request, because it could then overtake the last commit.
	ctx, cancel := context.WithTimeout(context.Background(), kafkaapi.RequestTimeout)
	defer cancel()
	var snapshots []snapshot
	m.s.mu.Lock()
	m.endCommit = cancel
	for _, p := range m.partitions {
		if p.version != p.committedVersion {
			snapshots = append(snapshots, p.snapshot(false))
		}
	}
	m.s.mu.Unlock()
	err := m.commit(ctx, snapshots)
	m.s.mu.Lock()
	defer m.s.mu.Unlock()
	m.commitFailure.recordResult(err)
	return err
}

// handOver stops consuming partitions, and commits their final state for the group member that gets them next. It
// also waits for a handover that is in progress.
func (m *member) handOver(ctx context.Context, parts []*partition) {
	m.s.change(func() {
		for _, p := range parts {
			p.phase.CompareAndSwap(phaseOwned, phaseLeaving)
		}
	})
	defer context.AfterFunc(ctx, func() { m.s.change(func() { m.endCommit() }) })()
	m.commitLock <- struct{}{}
	defer func() { <-m.commitLock }()
	var finalSnapshots []snapshot
	var released []topicPartition
	m.s.change(func() {
		for _, p := range parts {
			if p.phase.Load() == phaseGone {
				continue
			}
			if p.version > 0 {
				finalSnapshots = append(finalSnapshots, p.snapshot(true))
			}
			released = append(released, topicPartition{p.topic, p.number})
			m.drop(p)
		}
	})
	if err := m.commit(ctx, finalSnapshots); err != nil {
		m.s.b.log.Warn("the last commit of some partitions failed, so their next consumer repeats some messages",
			"group", m.group, "error", err)
	} else if m.instanceID() != nil && len(released) > 0 {
		m.warnOfExpiry(cursor.KeepOwned(ctx, m.client, m.group, func(topic string, number int32) bool {
			return slices.Contains(released, topicPartition{topic, number})
		}))
	}
	var repeats int64
	m.s.change(func() {
		for _, x := range finalSnapshots {
			m.s.countUncommitted(x.partition)
			repeats += x.unlisted
		}
	})
	if repeats > 0 {
		m.s.b.log.Warn("acked messages will run again, because more messages wait than a commit can list; "+
			m.s.b.backlogRemedy(), "group", m.group, "messages", repeats)
	}
}

// warnOfExpiry logs a failure to keep the group's offsets from expiring.
func (m *member) warnOfExpiry(err error) {
	if err != nil {
		m.s.b.log.Warn("handled messages run again if the group stays idle for the broker's offsets.retention.minutes",
			"group", m.group, "error", err)
	}
}

// countUncommitted counts the acks of a dropped partition that no commit has carried, if the session is ending.
func (s *session) countUncommitted(p *partition) {
	if s.stopped || s.lifetime.Err() != nil {
		s.uncommitted += p.acks - p.committedAcks
	}
}

// commit commits snapshots. The caller holds m.commitLock.
func (m *member) commit(ctx context.Context, snapshots []snapshot) error {
	if len(snapshots) == 0 {
		return nil
	}
	err := m.send(ctx, snapshots)
	for ; ; err = m.send(ctx, snapshots) {
		if errors.Is(err, kerr.OffsetMetadataTooLarge) && m.metadataLimit > 0 {
			m.s.change(func() { m.metadataLimit /= 2 })
		} else if !isGenerationChange(err) || sleep.For(ctx, rebalancePause) != nil {
			break
		}
	}
	if err != nil {
		m.s.b.requestsFailed.Add(1)
	}
	return err
}

// isGenerationChange reports whether Kafka refused a commit because the member is about to learn of a new generation.
// The member still owns the partitions: the client's callbacks, which give them up, wait for m.commitLock.
func isGenerationChange(err error) bool {
	return errors.Is(err, kerr.RebalanceInProgress) || errors.Is(err, kerr.IllegalGeneration) ||
		errors.Is(err, kerr.StaleMemberEpoch)
}

// encode returns the metadata for a state. unlisted counts the settled offsets that its reader would repeat.
func (m *member) encode(state progress.State) (metadata string, unlisted int64, hasOverflow bool) {
	if m.s.isUnorderedWork() {
		metadata, unlisted = state.Fit(m.metadataLimit)
		return metadata, unlisted, unlisted > 0
	}

	// The plain form suffices for a sequenced partition, which pauses before its list is full. The commit of a
	// dead-letter queue must have that form, because commands add to its list.
	metadata, loweredBy := state.Encode(m.metadataLimit)
	if loweredBy > 0 && !m.s.b.isWorkQueue {
		// The state does not fit, so encode it without retry counts. For dead letters, the settled offsets matter more.
		metadata, loweredBy = state.WithoutHistory().Encode(m.metadataLimit)
	}

	unlisted = loweredBy - state.Count(state.Mark-loweredBy, state.Mark)
	return metadata, unlisted, loweredBy > 0
}

// send sends one OffsetCommit request, with each partition's unsettled records encoded in the metadata. It records
// which snapshots the broker has accepted.
//
// It does not use the client's commits, because they wait while the member rejoins its group. That lasts until a killed
// member's session has ended, or another member's handlers have. Kafka accepts commits during that time.
func (m *member) send(ctx context.Context, snapshots []snapshot) error {
	type encodedSnapshot struct {
		snapshot
		unlisted    int64
		hasOverflow bool
	}
	byPartition, byTopic := map[topicPartition]encodedSnapshot{}, map[string][]kmsg.OffsetCommitRequestTopicPartition{}
	for _, x := range snapshots {
		metadata, unlisted, hasOverflow := m.encode(x.state)
		byPartition[topicPartition{x.topic, x.number}] = encodedSnapshot{x, unlisted, hasOverflow}
		p := kmsg.NewOffsetCommitRequestTopicPartition()
		p.Partition, p.Offset, p.Metadata = x.number, x.state.Offset(), &metadata
		byTopic[x.topic] = append(byTopic[x.topic], p)
	}
	request := kmsg.NewPtrOffsetCommitRequest()
	request.Group, request.InstanceID = m.group, m.instanceID()
	request.MemberID, request.Generation = m.client.GroupMetadata()
	for topic, partitions := range byTopic {
		request.Topics = append(request.Topics,
			kmsg.OffsetCommitRequestTopic{Topic: topic, TopicID: m.sources[topic].id, Partitions: partitions})
	}
	sentAt := time.Now()
	response, failure := request.RequestWith(ctx, m.client)
	if failure != nil {
		return failure
	}
	m.s.mu.Lock()
	defer m.s.mu.Unlock()
	isAccepted := false
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			x, wasSent := byPartition[topicPartition{m.nameOf(t.Topic, t.TopicID), p.Partition}]
			if err := kerr.ErrorForCode(p.ErrorCode); err == nil && wasSent {
				x.committedVersion, x.isMarkedOpen, x.partition.hasOverflow = x.stateVersion, true, x.hasOverflow
				x.committedAcks, x.partition.unlisted, isAccepted = x.stateAcks, x.unlisted, true
			} else if !errors.Is(failure, err) {
				failure = errors.Join(failure, err)
			}
		}
	}
	if isAccepted {
		m.confirmMembership(sentAt)
	}
	m.broadcastChange()
	return failure
}
