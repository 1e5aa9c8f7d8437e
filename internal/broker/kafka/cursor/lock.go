package cursor

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/sleep"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

const (
	// session is how long a killed run keeps the lock, unless the broker demands longer.
	session   = 10 * time.Second
	heartbeat = time.Second
	// lockProtocol starts the name of a lock's group protocol.
	lockProtocol = "redeliver-run-"
)

// The errors of a [Lock].
var (
	ErrConsumers = errors.New("it has running consumers, such as HandleDead, and only they can change the queue: " +
		"stop them, and run the command again")
	ErrLocked = errors.New("another run is changing the queue: wait for it to end, and run the command again")
	ErrLost   = errors.New("this run was silent for too long, and has lost its lock on the queue: run the command again")
)

// Lock is the only member of a queue's group, so no other client can change the cursor. It joins with a protocol that
// has a random name, and Kafka admits no member that shares no protocol with the others.
type Lock struct {
	committer
	stop context.CancelFunc
}

// Acquire takes the options of a client that does not consume. It waits long enough for a killed run to expire.
func Acquire(ctx context.Context, like *kgo.Client, q topology.KafkaQueue) (*Lock, error) {
	client, err := kgo.NewClient(append(slices.Clone(like.Opts()), oldVersions())...)
	if err != nil {
		return nil, err
	}
	beating, stop := context.WithCancel(context.WithoutCancel(ctx))
	l := &Lock{committer{client: client, queue: q}, stop}
	if err := l.acquire(ctx); err != nil {
		l.Release()
		return nil, fmt.Errorf("joining group %q: %w", q.Group, err)
	}
	go func() {
		for sleep.For(beating, heartbeat) == nil {
			limited, cancel := context.WithTimeout(beating, session/2)
			_ = l.beat(limited) // Check and Commit report a lost lock
			cancel()
		}
	}()
	return l, nil
}

func (l *Lock) acquire(ctx context.Context) error {
	protocol, timeout := lockProtocol+rand.Text(), session
	for began := time.Now(); ; {
		if l.hasConsumers(ctx) {
			return ErrConsumers
		}
		err := Persist(ctx, func(ctx context.Context) error { return l.join(ctx, protocol, timeout) })
		switch {
		case errors.Is(err, kerr.InvalidSessionTimeout) && timeout < time.Minute:
			timeout *= 2
			continue
		case !errors.Is(err, kerr.InconsistentGroupProtocol) && !hasMembers(err):
			return err
		case time.Since(began) > timeout+3*heartbeat:
			return ErrLocked
		}
		l.leave()
		l.member = ""
		if err := sleep.For(ctx, heartbeat/4); err != nil {
			return err
		}
	}
}

// hasConsumers reports whether the group is known to have members that are no lock.
func (l *Lock) hasConsumers(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, kafkaapi.RequestTimeout)
	defer cancel()
	adm, group := kadm.NewClient(l.client), l.queue.Group
	classic, _ := adm.DescribeGroups(ctx, group)
	if g := classic[group]; len(g.Members) > 0 {
		return g.Protocol != "" && !strings.HasPrefix(g.Protocol, lockProtocol) // it has none during a rebalance
	}
	modern, _ := adm.DescribeConsumerGroups(ctx, group)
	return len(modern[group].Members) > 0
}

func (l *Lock) join(ctx context.Context, protocol string, timeout time.Duration) error {
	millis := int32(timeout.Milliseconds()) //nolint:gosec // it is at most a few minutes
	subscription := kmsg.ConsumerMemberMetadata{Topics: []string{l.queue.Topic}}
	join := kmsg.JoinGroupRequest{
		Group: l.queue.Group, MemberID: l.member, SessionTimeoutMillis: millis, RebalanceTimeoutMillis: millis,
		ProtocolType: "consumer", // Kafka's own tools show the offsets of no other type
		Protocols:    []kmsg.JoinGroupRequestProtocol{{Name: protocol, Metadata: subscription.AppendTo(nil)}},
	}
	joined, err := join.RequestWith(ctx, l.client)
	if err == nil {
		err = kerr.ErrorForCode(joined.ErrorCode)
	}
	if err != nil {
		return err
	}
	l.member, l.generation = joined.MemberID, joined.Generation
	if joined.LeaderID != l.member { // a group of the newer protocol admits any member, and has no leader
		return kerr.InconsistentGroupProtocol
	}
	// With user data, Kafka does not convert the group for a consumer of the newer protocol, and refuses that consumer.
	assignment := kmsg.ConsumerMemberAssignment{UserData: []byte(protocol)}
	sync := kmsg.SyncGroupRequest{
		Group: l.queue.Group, MemberID: l.member, Generation: l.generation,
		ProtocolType: &join.ProtocolType, Protocol: &protocol,
		GroupAssignment: []kmsg.SyncGroupRequestGroupAssignment{
			{MemberID: l.member, MemberAssignment: assignment.AppendTo(nil)},
		},
	}
	synced, err := sync.RequestWith(ctx, l.client)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(synced.ErrorCode)
}

func (l *Lock) beat(ctx context.Context) error {
	request := kmsg.HeartbeatRequest{Group: l.queue.Group, MemberID: l.member, Generation: l.generation}
	response, err := request.RequestWith(ctx, l.client)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(response.ErrorCode)
}

// Check fails unless the lock is still held.
func (l *Lock) Check(ctx context.Context) error { return lost(Persist(ctx, l.beat)) }

// Commit stores commits that do not expire. Kafka refuses them if the lock is lost.
func (l *Lock) Commit(ctx context.Context, commits []Commit) error {
	return lost(Persist(ctx, func(ctx context.Context) error { return l.commit(ctx, commits) }))
}

func lost(err error) error {
	if hasMembers(err) || errors.Is(err, kerr.GroupIDNotFound) {
		return ErrLost
	}
	return err
}

// Release leaves the group. If that fails, the lock ends with its session.
func (l *Lock) Release() {
	l.stop()
	l.leave()
	l.client.Close()
}

func (l *Lock) leave() {
	if l.member == "" {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), session/2)
	defer cancel()
	request := kmsg.LeaveGroupRequest{
		Group: l.queue.Group, MemberID: l.member, Members: []kmsg.LeaveGroupRequestMember{{MemberID: l.member}},
	}
	_, _ = request.RequestWith(ctx, l.client)
}

// Persist repeats requests while a broker is down, or while Kafka chooses another coordinator or leader.
func Persist(ctx context.Context, send func(context.Context) error) error {
	limited, cancel := context.WithTimeout(ctx, 2*kafkaapi.RequestTimeout)
	defer cancel()
	for {
		err := send(limited)
		if answer, answered := errors.AsType[*kerr.Error](err); err == nil || answered && !answer.Retriable ||
			kafkaapi.IsMissing(err) {
			return err
		}
		if sleep.For(limited, heartbeat/4) != nil {
			return cmp.Or(context.Cause(ctx), err)
		}
	}
}
