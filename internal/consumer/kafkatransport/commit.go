package kafkatransport

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/progress"
	"github.com/redeliver/terraform-provider-redeliver/internal/sleep"
)

// commitInterval is the pause between commits. A crash repeats the work of about this long.
const commitInterval = 200 * time.Millisecond

// snapshot is a partition's progress to commit. stateVersion is the partition's change counter when the snapshot was
// taken.
type snapshot struct {
	*partition
	state        progress.State
	stateVersion uint64
}

// commitRegularly commits the partitions that have changed, until the session ends.
func (m *member) commitRegularly() {
	s := m.s
	ticker := time.NewTicker(commitInterval)
	defer ticker.Stop()
	for {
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
			snapshots = append(snapshots, snapshot{p, p.state(false), p.version})
		}
	}
	m.s.mu.Unlock()
	err := m.commit(ctx, snapshots)
	m.s.mu.Lock()
	defer m.s.mu.Unlock()
	m.commitFailure.recordResult(err)
	return err
}

// handOver stops consuming partitions, and commits their final state for the group member that gets them next.
func (m *member) handOver(ctx context.Context, parts []*partition) {
	if len(parts) == 0 {
		return
	}
	m.s.change(func() {
		for _, p := range parts {
			p.phase.CompareAndSwap(phaseOwned, phaseLeaving)
		}
	})
	defer context.AfterFunc(ctx, func() { m.s.change(func() { m.endCommit() }) })()
	m.commitLock <- struct{}{}
	defer func() { <-m.commitLock }()
	var finalSnapshots []snapshot
	m.s.change(func() {
		for _, p := range parts {
			if p.phase.Load() == phaseGone {
				continue
			}
			if p.version > 0 {
				finalSnapshots = append(finalSnapshots, snapshot{p, p.state(true), p.version})
			}
			m.drop(p)
		}
	})
	if err := m.commit(ctx, finalSnapshots); err != nil {
		m.s.b.log.Warn("the last commit of some partitions failed, so their next consumer repeats some messages",
			"group", m.group, "error", err)
	}
}

// commit commits snapshots. The caller holds m.commitLock.
func (m *member) commit(ctx context.Context, snapshots []snapshot) error {
	if len(snapshots) == 0 {
		return nil
	}
	err := m.send(ctx, snapshots)
	for errors.Is(err, kerr.OffsetMetadataTooLarge) && m.metadataLimit > 0 {
		m.s.change(func() { m.metadataLimit /= 2 })
		err = m.send(ctx, snapshots)
	}
	if err != nil {
		m.s.b.requestsFailed.Add(1)
	}
	return err
}

// send sends one OffsetCommit request, with each partition's unsettled records encoded in the metadata. It records
// which snapshots the broker has accepted.
func (m *member) send(ctx context.Context, snapshots []snapshot) (failure error) {
	type encodedSnapshot struct {
		snapshot
		metadata       string
		omittedOffsets int64
	}
	byPartition, offsets := map[topicPartition]encodedSnapshot{}, map[string]map[int32]kgo.EpochOffset{}
	for _, x := range snapshots {
		metadata, omittedOffsets := x.state.Encode(m.metadataLimit)
		if omittedOffsets > 0 && !m.s.b.isWorkQueue {
			// The state does not fit, so encode it without retry counts. For dead letters, the settled offsets matter
			// more.
			metadata, omittedOffsets = x.state.WithoutHistory().Encode(m.metadataLimit)
		}
		byPartition[topicPartition{x.topic, x.number}] = encodedSnapshot{x, metadata, omittedOffsets}
		if offsets[x.topic] == nil {
			offsets[x.topic] = map[int32]kgo.EpochOffset{}
		}
		offsets[x.topic][x.number] = kgo.EpochOffset{Epoch: -1, Offset: x.state.Offset()}
	}
	ctx = kgo.PreCommitFnContext(ctx, func(request *kmsg.OffsetCommitRequest) error {
		for _, t := range request.Topics {
			for i, p := range t.Partitions {
				t.Partitions[i].Metadata = new(byPartition[topicPartition{t.Topic, p.Partition}].metadata)
			}
		}
		return nil
	})
	var response *kmsg.OffsetCommitResponse
	m.client.CommitOffsetsSync(ctx, offsets,
		func(_ *kgo.Client, _ *kmsg.OffsetCommitRequest, r *kmsg.OffsetCommitResponse, err error) {
			response, failure = r, err
		})
	if failure != nil {
		return failure
	}
	m.s.mu.Lock()
	defer m.s.mu.Unlock()
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			x, wasSent := byPartition[topicPartition{m.nameOf(t.Topic, t.TopicID), p.Partition}]
			if err := kerr.ErrorForCode(p.ErrorCode); err == nil && wasSent {
				x.committedVersion, x.isMarkedOpen, x.hasOverflow = x.stateVersion, true, x.omittedOffsets > 0
			} else if !errors.Is(failure, err) {
				failure = errors.Join(failure, err)
			}
		}
	}
	m.broadcastChange()
	return failure
}
