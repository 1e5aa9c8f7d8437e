package kafkatransport

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/progress"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// position names a partition.
type position struct {
	topic  string
	number int32
}

// member is a session's client in one group.
type member struct {
	s       *session
	group   string
	sources map[string]source
	names   map[[16]byte]string
	client  *kgo.Client
	// created is closed once client is set. disconnect ends all its requests.
	created    chan struct{}
	disconnect context.CancelFunc
	// hungry asks for a poll, and urgent for a commit.
	hungry, urgent chan struct{}
	// turn is held from the snapshot of a commit until its answer. A change of metadataLimit needs the lock too.
	turn          chan struct{}
	metadataLimit int

	// The rest belongs to the session's lock.
	partitions map[position]*partition
	// changed is closed and replaced after a commit, and when a leaving partition has no running handler left.
	changed chan struct{}
	// endPoll interrupts the current poll, and waits until its records are taken. endCommit cancels the current commit.
	endPoll, endCommit            func()
	joining, committing, watching trouble
}

// memberOf returns the member of a group, and adds it if necessary.
func (s *session) memberOf(group string) *member {
	if i := slices.IndexFunc(s.members, func(m *member) bool { return m.group == group }); i >= 0 {
		return s.members[i]
	}
	m := &member{
		s: s, group: group, sources: map[string]source{}, names: map[[16]byte]string{}, created: make(chan struct{}),
		hungry: make(chan struct{}, 1), urgent: make(chan struct{}, 1), turn: make(chan struct{}, 1),
		metadataLimit: progress.MaxMetadata, partitions: map[position]*partition{}, changed: make(chan struct{}),
		endPoll: func() {}, endCommit: func() {}, joining: trouble{since: time.Now()},
	}
	s.members = append(s.members, m)
	return m
}

func (m *member) add(from source, id [16]byte) { m.sources[from.topic], m.names[id] = from, from.topic }

func (m *member) topics() []string { return slices.Sorted(maps.Keys(m.sources)) }

// nameOf returns the name of a topic in a response. Newer versions have only its id.
func (m *member) nameOf(name string, id [16]byte) string {
	if name == "" {
		return m.names[id]
	}
	return name
}

// join starts the client. serverSide says that the application has chosen KIP-848.
func (m *member) join(serverSide bool) error {
	defer close(m.created)
	opts, err := m.s.b.cfg.withDefaults(
		m.balancers(serverSide), kgo.FetchMaxWait(fetchMaxWait), kgo.FetchMaxBytes(fetchMaxBytes),
		kgo.MetadataMaxAge(watchEvery),     // added partitions wait that long
		kgo.HeartbeatInterval(time.Second), // the partitions of a member that has left wait that long
	).Opts()
	if err != nil {
		return err
	}
	ctx, disconnect := context.WithCancel(context.Background())
	m.disconnect = disconnect
	m.client, err = kgo.NewClient(append(opts,
		kgo.WithContext(ctx), kgo.ConsumerGroup(m.group), kgo.ConsumeTopics(m.topics()...), kgo.DisableAutoCommit(),
		kgo.ConsumeStartOffset(kgo.NewOffset().AtStart()), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		// A transaction's marker has an offset, and the commit must pass it.
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords(),
		kgo.OnPartitionsAssigned(m.joined), kgo.OnOffsetsFetched(m.assigned),
		kgo.OnPartitionsRevoked(m.revoked), kgo.OnPartitionsLost(m.lost),
	)...)
	if err != nil {
		disconnect()
		return fmt.Errorf("the options for Kafka are invalid: %w", err)
	}
	go m.fetch()
	go m.commitRegularly()
	go m.watch()
	return nil
}

func (m *member) joined(context.Context, *kgo.Client, map[string][]int32) {
	m.s.change(func() { m.joining.note(nil) })
}

// assigned takes over partitions. The client fetches them after it returns.
func (m *member) assigned(_ context.Context, _ *kgo.Client, response *kmsg.OffsetFetchResponse) error {
	var endPoll func()
	m.s.change(func() { endPoll = m.endPoll })
	endPoll() // it may hold records of an earlier assignment, and they would skip those before them
	var added []*partition
	for _, t := range response.Groups[0].Topics {
		from, known := m.sources[m.nameOf(t.Topic, t.TopicID)]
		if !known {
			m.s.fail(errRecreated)
			return errRecreated
		}
		for _, commit := range t.Partitions {
			if commit.ErrorCode == 0 { // else the next poll has the error
				added = append(added, newPartition(from, commit.Partition, commit.Offset, *cmp.Or(commit.Metadata, new(""))))
			}
		}
	}
	m.s.change(func() {
		for _, p := range added {
			at := position{p.topic, p.number}
			if old := m.partitions[at]; old != nil {
				m.drop(old)
			}
			p.member, m.partitions[at] = m, p
		}
	})
	m.s.b.log.Debug("partitions assigned", "group", m.group, "partitions", len(added))
	return nil
}

// find returns those of the partitions that the member has.
func (m *member) find(topics map[string][]int32) (found []*partition) {
	for topic, numbers := range topics {
		for _, number := range numbers {
			if p := m.partitions[position{topic, number}]; p != nil {
				found = append(found, p)
			}
		}
	}
	return found
}

// revoked hands partitions over. Their running handlers get the time of a shutdown, but the group must not time out.
func (m *member) revoked(ctx context.Context, client *kgo.Client, topics map[string][]int32) {
	<-m.created
	s := m.s
	rebalanceTimeout, _ := client.OptValue(kgo.RebalanceTimeout).(time.Duration)
	grace, cancel := context.WithTimeout(s.alive, min(s.b.settings.DrainTimeout, rebalanceTimeout/2))
	defer cancel()
	s.mu.Lock()
	parts := m.find(topics)
	for _, p := range parts {
		m.stop(p, leaving)
	}
	for slices.ContainsFunc(parts, func(p *partition) bool { return p.running > 0 }) && m.awaitChange(grace) {
	}
	s.mu.Unlock()
	ctx, cancel = context.WithTimeout(ctx, kafkaapi.RequestTimeout)
	defer cancel()
	m.handOver(ctx, parts)
}

// lost drops partitions that the group has taken away. No commit for them may follow the next join, because Kafka
// checks a commit's generation and not its partitions.
func (m *member) lost(_ context.Context, _ *kgo.Client, topics map[string][]int32) {
	m.s.change(func() {
		for _, p := range m.find(topics) {
			m.drop(p)
		}
		m.endCommit()
	})
	m.turn <- struct{}{}
	<-m.turn
}

// stop ends the deliveries of a partition, and has the engine drop those that it has lost.
func (m *member) stop(p *partition, phase int32) {
	s := m.s
	p.phase.Store(phase)
	s.dequeue(p)
	s.returned = slices.DeleteFunc(s.returned, func(e *entry) bool { return e.partition == p })
	s.revoked = true
	s.receivable.Signal()
}

// drop forgets a partition, and cancels its handlers.
func (m *member) drop(p *partition) {
	m.stop(p, gone)
	delete(m.partitions, position{p.topic, p.number})
	m.s.unsettled.add(-p.unsettled.count, -p.unsettled.bytes)
	m.s.b.leasesLost.Add(uint64(p.running)) //nolint:gosec // a number of handlers
	p.fetched = nil
	if p.cancel != nil {
		p.cancel(redeliver.ErrLeaseLost)
	}
}

// awaitChange releases the session's lock until the next announcement. It returns false if ctx ends first.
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

func (m *member) announce() {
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
	err := m.client.LeaveGroupContext(ctx)
	m.disconnect()
	m.client.Close()
	return err
}
