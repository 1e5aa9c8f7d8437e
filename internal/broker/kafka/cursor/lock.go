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
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

const (
	// sessionTimeout is how long a killed process keeps the lock, unless the broker demands longer.
	sessionTimeout    = 10 * time.Second
	heartbeatInterval = time.Second
	// lockProtocol starts the name of a lock's group protocol.
	lockProtocol = "redeliver-run-"
)

// The errors of a [Lock]. In their texts, a run is one replay, move or purge.
var (
	ErrConsumers = errors.New("it has running consumers, such as HandleDead, and only they can change the queue: " +
		"stop them, and try again")
	ErrLocked = errors.New("another run is changing the queue: wait for it to end, and try again")
	ErrLost   = errors.New("this run was silent for too long, and has lost its lock on the queue: try again")
)

// Lock gives exclusive access to a queue's cursor (the committed offsets of its consumer group) by being the group's
// only member. It joins with a protocol that has a random name. That keeps other clients out, because Kafka admits a
// new member only if it shares a protocol with the current members.
type Lock struct {
	committer
	client         *kgo.Client
	stopHeartbeats context.CancelFunc
}

// Acquire locks a queue's cursor. It opens a new client with the options of baseClient, which must not consume. It
// waits long enough for the lock of a killed process to expire.
func Acquire(ctx context.Context, baseClient *kgo.Client, q topology.KafkaQueue) (*Lock, error) {
	offered, err := offeredVersions(ctx, baseClient)
	if err != nil {
		return nil, fmt.Errorf("joining group %q: %w", q.Group, err)
	}
	client, err := kafkaapi.NewClient(append(slices.Clone(baseClient.Opts()), pinRequestVersions(offered))...)
	if err != nil {
		return nil, err
	}
	heartbeatCtx, stopHeartbeats := context.WithCancel(context.WithoutCancel(ctx))
	l := &Lock{committer{queue: q}, client, stopHeartbeats}
	if err := l.acquire(ctx); err != nil {
		l.Release()
		return nil, fmt.Errorf("joining group %q: %w", q.Group, err)
	}
	go func() {
		for sleep.For(heartbeatCtx, heartbeatInterval) == nil {
			timeoutCtx, cancel := context.WithTimeout(heartbeatCtx, sessionTimeout/2)
			_ = l.sendHeartbeat(timeoutCtx) // Check and Commit report a lost lock
			cancel()
		}
	}()
	return l, nil
}

func (l *Lock) acquire(ctx context.Context) error {
	protocol, timeout := lockProtocol+rand.Text(), sessionTimeout
	for start := time.Now(); ; {
		if l.hasConsumers(ctx) {
			return ErrConsumers
		}
		err := RetryWhileUnavailable(ctx, func(ctx context.Context) error { return l.join(ctx, protocol, timeout) })
		switch {
		case errors.Is(err, kerr.InvalidSessionTimeout) && timeout < time.Minute:
			timeout *= 2
			continue
		case !errors.Is(err, kerr.InconsistentGroupProtocol) && !isMembershipError(err):
			return err
		case time.Since(start) > timeout+3*heartbeatInterval:
			return ErrLocked
		}
		l.leave()
		l.memberID = ""
		if err := sleep.For(ctx, heartbeatInterval/4); err != nil {
			return err
		}
	}
}

// hasConsumers reports whether the group is known to have members other than a [Lock].
func (l *Lock) hasConsumers(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, kafkaapi.RequestTimeout)
	defer cancel()
	adm, group := kadm.NewClient(l.client), l.queue.Group
	classicGroups, _ := adm.DescribeGroups(ctx, group)
	if g := classicGroups[group]; len(g.Members) > 0 {
		return g.Protocol != "" && !strings.HasPrefix(g.Protocol, lockProtocol) // Protocol is "" during a rebalance
	}
	consumerGroups, _ := adm.DescribeConsumerGroups(ctx, group)
	return len(consumerGroups[group].Members) > 0
}

func (l *Lock) join(ctx context.Context, protocol string, timeout time.Duration) error {
	millis := int32(timeout.Milliseconds()) //nolint:gosec // it is at most a few minutes
	subscription := kmsg.ConsumerMemberMetadata{Topics: []string{l.queue.Topic}}
	join := kmsg.JoinGroupRequest{
		Group: l.queue.Group, MemberID: l.memberID, SessionTimeoutMillis: millis, RebalanceTimeoutMillis: millis,
		// Kafka's command-line tools show a group's offsets only if its protocol type is "consumer".
		ProtocolType: "consumer",
		Protocols:    []kmsg.JoinGroupRequestProtocol{{Name: protocol, Metadata: subscription.AppendTo(nil)}},
	}
	joinResponse, err := join.RequestWith(ctx, l.client)
	if err == nil {
		err = kerr.ErrorForCode(joinResponse.ErrorCode)
	}
	if errors.Is(err, kerr.MemberIDRequired) && l.memberID == "" && joinResponse.MemberID != "" {
		l.memberID = joinResponse.MemberID
		return l.join(ctx, protocol, timeout)
	}
	if err != nil {
		return err
	}
	l.memberID, l.generation = joinResponse.MemberID, joinResponse.Generation
	// The only member of a classic group is its leader. Treat any other result as a refused join: a KIP-848 group
	// admits any member, and has no leader.
	if joinResponse.LeaderID != l.memberID {
		return kerr.InconsistentGroupProtocol
	}
	// Put user data into the assignment to keep KIP-848 consumers out. Kafka then cannot convert the group to their
	// protocol, and refuses them.
	assignment := kmsg.ConsumerMemberAssignment{UserData: []byte(protocol)}
	sync := kmsg.SyncGroupRequest{
		Group: l.queue.Group, MemberID: l.memberID, Generation: l.generation,
		ProtocolType: &join.ProtocolType, Protocol: &protocol,
		GroupAssignment: []kmsg.SyncGroupRequestGroupAssignment{
			{MemberID: l.memberID, MemberAssignment: assignment.AppendTo(nil)},
		},
	}
	syncResponse, err := sync.RequestWith(ctx, l.client)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(syncResponse.ErrorCode)
}

func (l *Lock) sendHeartbeat(ctx context.Context) error {
	request := kmsg.HeartbeatRequest{Group: l.queue.Group, MemberID: l.memberID, Generation: l.generation}
	response, err := request.RequestWith(ctx, l.client)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(response.ErrorCode)
}

// Check fails unless the lock is still held.
func (l *Lock) Check(ctx context.Context) error {
	return translateLockError(RetryWhileUnavailable(ctx, l.sendHeartbeat))
}

// Commit stores commits that do not expire. Kafka refuses them if the lock is lost.
func (l *Lock) Commit(ctx context.Context, commits []Commit) error {
	return translateLockError(RetryWhileUnavailable(ctx,
		func(ctx context.Context) error { return l.commit(ctx, l.client, commits) }))
}

func translateLockError(err error) error {
	if isMembershipError(err) || errors.Is(err, kerr.GroupIDNotFound) {
		return ErrLost
	}
	return err
}

// Release leaves the group. If that fails, the lock ends with its session.
func (l *Lock) Release() {
	l.stopHeartbeats()
	l.leave()
	l.client.Close()
}

func (l *Lock) leave() {
	if l.memberID == "" {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), sessionTimeout/2)
	defer cancel()
	request := kmsg.LeaveGroupRequest{
		Group: l.queue.Group, MemberID: l.memberID, Members: []kmsg.LeaveGroupRequestMember{{MemberID: l.memberID}},
	}
	_, _ = request.RequestWith(ctx, l.client)
}

// RetryWhileUnavailable repeats requests while a broker is down, or while Kafka chooses another coordinator or leader.
func RetryWhileUnavailable(ctx context.Context, send func(context.Context) error) error {
	timeoutCtx, cancel := context.WithTimeout(ctx, 2*kafkaapi.RequestTimeout)
	defer cancel()
	for {
		err := send(timeoutCtx)
		if kafkaErr, ok := errors.AsType[*kerr.Error](err); err == nil || ok && !kafkaErr.Retriable ||
			kafkaapi.IsMissing(err) {
			return err
		}
		if sleep.For(timeoutCtx, heartbeatInterval/4) != nil {
			return cmp.Or(context.Cause(ctx), err)
		}
	}
}
