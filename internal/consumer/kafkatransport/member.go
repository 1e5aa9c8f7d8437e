package kafkatransport

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/cursor"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/progress"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// handoverTime is the part of the group's rebalance timeout that is not for running handlers, but for the commits that
// follow them.
const handoverTime = 2 * kafkaapi.RequestTimeout

// maxRevokeWait gives the longest rebalance timeout that fits into a request.
const maxRevokeWait = math.MaxInt32*time.Millisecond - handoverTime

// topicPartition names a partition.
type topicPartition struct {
	topic  string
	number int32
}

// member is a session's Kafka client in one consumer group.
type member struct {
	s          *session
	group      string
	sources    map[string]source
	topicNames map[[16]byte]string
	client     *kgo.Client
	// clientReady is closed once client is set. disconnect ends all its requests.
	clientReady chan struct{}
	disconnect  context.CancelFunc
	// pollRequests asks for a poll, and commitRequests for a commit. refetchRequests wakes the [refetcher].
	pollRequests, commitRequests, refetchRequests chan struct{}
	// commitLock is held from the snapshot of a commit until its answer. A change of metadataLimit also needs the
	// session's lock.
	commitLock    chan struct{}
	metadataLimit int

	sizer fetchSizer
	gate  fetchGate

	// confirmedUntil is the time up to which the membership cannot have expired, in nanoseconds since 1970.
	confirmedUntil atomic.Int64

	// The session's lock guards the remaining fields.
	partitions map[topicPartition]*partition
	// retentions has the known retentions of the topics whose records may be shed.
	retentions map[string]retention
	// changed is closed and replaced after a commit, and when a revoked partition has no running handler left.
	changed chan struct{}
	// endPoll interrupts the current poll, and waits until its records are taken. endCommit cancels the current commit.
	endPoll, endCommit                                        func()
	joinFailure, commitFailure, watchFailure, majorityFailure failureStreak
}

// memberOf returns the member of a group, and adds it if necessary.
func (s *session) memberOf(group string) *member {
	if i := slices.IndexFunc(s.members, func(m *member) bool { return m.group == group }); i >= 0 {
		return s.members[i]
	}
	m := &member{
		s: s, group: group, sources: map[string]source{}, topicNames: map[[16]byte]string{}, clientReady: make(chan struct{}),
		pollRequests: make(chan struct{}, 1), commitRequests: make(chan struct{}, 1), commitLock: make(chan struct{}, 1),
		metadataLimit: progress.MaxMetadata, partitions: map[topicPartition]*partition{}, changed: make(chan struct{}),
		endPoll: func() {}, endCommit: func() {}, joinFailure: failureStreak{since: time.Now()},
		refetchRequests: make(chan struct{}, 1), retentions: map[string]retention{},
	}
	s.members = append(s.members, m)
	return m
}

func (m *member) add(src source) {
	m.sources[src.topic] = src
	m.topicNames[src.id] = src.topic
	if src.recordsMayWait {
		m.sizer.recordsMayWait = true
	}
}

func (m *member) topics() []string { return slices.Sorted(maps.Keys(m.sources)) }

// nameOf returns the name of a topic in a response. Newer versions have only its id.
func (m *member) nameOf(name string, id [16]byte) string { return cmp.Or(name, m.topicNames[id]) }

// join starts the client. serverSide says that the application has chosen KIP-848.
func (m *member) join(seeds []string, serverSide bool, fetchOpts fetchOptions) error {
	defer close(m.clientReady)
	m.sizer.options = fetchOpts
	m.gate.topic = m.s.b.sources[0].topic
	m.gate.unpolled = map[int32]int{}

	versions := kversion.Stable()
	if _, lacksIDs := m.topicNames[[16]byte{}]; lacksIDs {
		versions.SetMaxKeyVersion(kmsg.OffsetCommit.Int16(), 9) // later versions name topics by id
	}
	opts, err := m.s.b.cfg.withDefaults(
		kgo.MaxVersions(versions), m.balancers(serverSide), kgo.FetchMaxWait(fetchMaxWait),
		kgo.FetchMaxBytes(firstFetchBytes), kgo.FetchMaxPartitionBytes(firstPartitionBytes),
		// A fetch session keeps a partition's limit until its next records, and the sizer changes the limits sooner.
		kgo.DisableFetchSessions(),
		kgo.WithHooks(&m.sizer, &m.gate),
		// The client notices added partitions only when it refreshes its metadata.
		kgo.MetadataMaxAge(watchInterval),
		// The partitions of a member that has left are reassigned only after the next heartbeat.
		kgo.HeartbeatInterval(time.Second),
		kgo.RebalanceTimeout(max(time.Minute, min(m.s.b.settings.DrainTimeout, maxRevokeWait)+handoverTime)),
	).Opts()
	if err != nil {
		return err
	}
	ctx, disconnect := context.WithCancel(context.Background())
	m.disconnect = disconnect
	m.client, err = kafkaapi.NewClient(append(opts,
		kgo.SeedBrokers(seeds...), kgo.WithContext(ctx), kgo.WithDecompressor(&m.sizer),
		kgo.ConsumerGroup(m.group), kgo.ConsumeTopics(m.topics()...), kgo.DisableAutoCommit(),
		kgo.ConsumeStartOffset(kgo.NewOffset().AtStart()), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		// Keep control records, because a transaction's marker has an offset, and the commit must advance past it.
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords(),
		kgo.OnPartitionsAssigned(m.onJoined), kgo.OnOffsetsFetched(m.onOffsetsFetched),
		kgo.OnPartitionsRevoked(m.onRevoked), kgo.OnPartitionsLost(m.onLost),
	)...)
	if err != nil {
		disconnect()
		return fmt.Errorf("the options for Kafka are invalid: %w", err)
	}
	m.sizer.attach(m.client)

	go m.fetch()
	go m.commitRegularly()
	go m.watch()
	m.prepareShedding()
	go kafkaapi.FollowMajority(m.client, m.s.b.cfg.Connection, func(err error) {
		m.s.change(func() { m.majorityFailure.recordResult(err) })
	})
	return nil
}

// prepareShedding starts the goroutines that shed records need. Only the work and replay topics have retries that wait
// in place.
func (m *member) prepareShedding() {
	if !m.s.isUnorderedWork() || m.group != m.s.b.sources[0].group {
		return
	}

	for _, src := range m.sources {
		if src.delay == 0 {
			go m.followRetention(src.topic)
		}
	}
	go (&refetcher{m: m}).run()
}

// instanceID returns the id of a static member, or nil.
func (m *member) instanceID() *string {
	if id, _ := m.client.OptValue(kgo.InstanceID).(string); id != "" {
		return &id
	}
	return nil
}

func (m *member) onJoined(context.Context, *kgo.Client, map[string][]int32) {
	m.s.change(func() { m.joinFailure.recordResult(nil) })
}

// onOffsetsFetched sets up newly assigned partitions from their committed offsets and metadata. The client fetches
// their records only after this callback returns.
func (m *member) onOffsetsFetched(_ context.Context, _ *kgo.Client, response *kmsg.OffsetFetchResponse) error {
	<-m.clientReady // the first fetch needs its limits

	var endPoll func()
	m.s.change(func() { endPoll = m.endPoll })
	// End the current poll first. It may have records of an earlier assignment, which would make the new partition skip
	// earlier offsets.
	endPoll()
	var newPartitions []*partition
	for _, t := range response.Groups[0].Topics {
		src, known := m.sources[m.nameOf(t.Topic, t.TopicID)]
		if !known {
			m.s.fail(errRecreated)
			return errRecreated
		}
		for _, commit := range t.Partitions {
			// Skip a partition that has an error. The next poll reports that error.
			if commit.ErrorCode == 0 {
				newPartitions = append(newPartitions,
					newPartition(src, commit.Partition, commit.Offset, *cmp.Or(commit.Metadata, new(""))))
			}
		}
	}
	shareCrashTracking(newPartitions)
	m.s.change(func() {
		for _, p := range newPartitions {
			key := topicPartition{p.topic, p.number}
			if old := m.partitions[key]; old != nil {
				m.drop(old)
			}
			p.member, m.partitions[key] = m, p
		}
	})
	m.s.b.log.Debug("partitions assigned", "group", m.group, "partitions", len(newPartitions))
	return nil
}

// find returns the listed partitions that the member owns.
func (m *member) find(topics map[string][]int32) (found []*partition) {
	for topic, numbers := range topics {
		for _, number := range numbers {
			if p := m.partitions[topicPartition{topic, number}]; p != nil {
				found = append(found, p)
			}
		}
	}
	return found
}

// onRevoked stops delivering from revoked partitions, waits for their running handlers, and commits. The handlers get
// DrainTimeout, or less if the application has set a short rebalance timeout.
func (m *member) onRevoked(ctx context.Context, client *kgo.Client, topics map[string][]int32) {
	if len(topics) == 0 {
		return
	}
	<-m.clientReady
	s := m.s
	rebalanceTimeout, _ := client.OptValue(kgo.RebalanceTimeout).(time.Duration)
	grace := min(s.b.settings.DrainTimeout, max(rebalanceTimeout/2, rebalanceTimeout-handoverTime))
	graceCtx, cancel := context.WithTimeout(s.lifetime, grace)
	defer cancel()
	s.mu.Lock()
	parts := m.find(topics)
	for _, p := range parts {
		m.stop(p, phaseLeaving)
	}
	for slices.ContainsFunc(parts, func(p *partition) bool { return p.running.Load() > 0 }) && m.awaitChange(graceCtx) {
	}
	s.mu.Unlock()
	ctx, cancel = context.WithTimeout(ctx, kafkaapi.RequestTimeout)
	defer cancel()
	m.handOver(ctx, parts)
}

// onLost drops partitions that the group has taken away. No commit for them may follow the next join, because Kafka
// checks a commit's generation and not its partitions.
func (m *member) onLost(_ context.Context, _ *kgo.Client, topics map[string][]int32) {
	m.s.change(func() {
		for _, p := range m.find(topics) {
			m.drop(p)
			m.s.countUncommitted(p)
		}
		m.endCommit()
	})
	// Wait until the cancelled commit has returned.
	m.commitLock <- struct{}{}
	<-m.commitLock
}

// stop ends the deliveries of a partition, and has the engine drop the deliveries that are now lost.
func (m *member) stop(p *partition, phase int32) {
	s := m.s
	p.phase.Store(phase)
	s.dequeue(p)
	s.requeuedEntries = slices.DeleteFunc(s.requeuedEntries, func(e *entry) bool { return e.partition == p })
	s.refetched.remove(p)
	signal(m.refetchRequests)
	s.hasRevoked = true
	s.receivable.Signal()
}

// drop forgets a partition, and cancels its handlers.
func (m *member) drop(p *partition) {
	m.stop(p, phaseGone)
	delete(m.partitions, topicPartition{p.topic, p.number})
	m.s.addLoad(p, p.unsettled, -1)
	m.s.b.leasesLost.Add(uint64(p.running.Load())) //nolint:gosec // a number of handlers
	p.buffer = nil
	if p.cancel != nil {
		p.cancel(redeliver.ErrLeaseLost)
	}
}

// dropTopic drops the partitions of a Kafka topic that was deleted. Older brokers would apply a commit to its
// successor, because they know the topic only by its name.
func (m *member) dropTopic(topic string) {
	m.s.change(func() {
		for _, p := range m.partitions {
			if p.topic == topic {
				m.drop(p)
			}
		}
	})
}

// awaitChange releases the session's lock until the next broadcastChange. It returns false if ctx ends first.
func (m *member) awaitChange(ctx context.Context) bool {
	changed := m.changed
	m.s.mu.Unlock()
	defer m.s.mu.Lock()
	select {
	case <-changed:
		return true
	case <-ctx.Done():
		return false
	}
}

func (m *member) broadcastChange() {
	close(m.changed)
	m.changed = make(chan struct{})
}

// leave commits, leaves the group and disconnects, before ctx ends.
func (m *member) leave(ctx context.Context) error {
	if m.client == nil {
		return nil
	}
	defer context.AfterFunc(ctx, m.disconnect)()
	var all []*partition
	m.s.change(func() { all = slices.Collect(maps.Values(m.partitions)) })
	m.handOver(ctx, all)
	err := m.leaveGroup(ctx)
	if err == nil && m.instanceID() == nil {
		isSource := func(topic string, _ int32) bool { return m.sources[topic].topic != "" }
		m.warnOfExpiry(cursor.KeepIdle(ctx, m.client, m.group, isSource))
	}
	m.disconnect()
	m.client.Close()
	return err
}

// leaveGroup leaves the group. The client first waits for a rebalance to end, so that is cut short.
func (m *member) leaveGroup(ctx context.Context) error {
	const patience = 500 * time.Millisecond
	result := make(chan error, 1)
	go func() { result <- m.client.LeaveGroupContext(ctx) }()
	for {
		select {
		case err := <-result:
			return err
		case <-time.After(patience):
		}
		if m.instanceID() != nil {
			return nil // a static member stays in its group
		}
		id, _ := m.client.GroupMetadata()
		request := kmsg.LeaveGroupRequest{
			Group: m.group, MemberID: id, Members: []kmsg.LeaveGroupRequestMember{{MemberID: id}},
		}
		// Ignore the result: Kafka then answers the client's JoinGroup request, and the client goes on to leave.
		_, _ = request.RequestWith(ctx, m.client)
	}
}
