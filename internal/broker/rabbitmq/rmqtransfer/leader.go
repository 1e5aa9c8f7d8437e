package rmqtransfer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

// nodeTries is how many connections a run opens to find a node through which its queue answers.
const nodeTries = 3

// errNoAnswer ends a run before its first message, because its node cannot count the queue.
var errNoAnswer = errors.New("the messages cannot be counted")

// throughAnyNode repeats a run on a new connection while it ends with errNoAnswer. It keeps each try's warnings.
func throughAnyNode(run func() (transfer.Report, error)) (r transfer.Report, err error) {
	for range nodeTries {
		earlier := r.Warnings
		r, err = run()
		isRepeated := func(warning string) bool { return slices.Contains(r.Warnings, warning) }
		r.Warnings = append(slices.DeleteFunc(earlier, isRepeated), r.Warnings...)
		if !errors.Is(err, errNoAnswer) || r.Lost > 0 {
			break
		}
	}
	return r, err
}

// ask sends one of a run's first requests. If the queue does not answer, the next connection prefers another node.
// After an interruption it still waits briefly, because the answer may have a message.
func (s *source) ask(ctx context.Context, request func() error) error {
	unanswered, answered := context.WithCancel(context.WithoutCancel(ctx))
	defer answered()
	stop := context.AfterFunc(ctx, func() {
		if sleep.For(unanswered, time.Second) == nil {
			s.conn.Abandon()
		}
	})
	err := request()
	if !stop() {
		return interruptedError(ctx)
	}
	if isNoAnswer(err) {
		return s.leaveNode()
	}
	return err
}

// isNoAnswer reports whether a request failed in a way that another node may not repeat.
func isNoAnswer(err error) bool {
	switch amqp.ReplyCode(err) {
	case amqp091.NotFound, amqp091.AccessRefused, amqp091.ResourceLocked, amqp091.NotImplemented:
		return false
	}
	return err != nil
}

func (s *source) leaveNode() error {
	s.conn.Avoid()
	s.conn.Abandon()
	return fmt.Errorf("%w, because queue %q does not answer through %s: "+
		"check that most of its nodes run and reach each other", errNoAnswer, s.queue, s.conn.Address)
}

// firstCount is [source.inspect] at the start of a run.
func (s *source) firstCount(ctx context.Context) (q amqp091.Queue, err error) {
	err = s.ask(ctx, func() (err error) {
		q, err = s.inspect()
		return err
	})
	return q, err
}

// confirmEmpty asks the leader of a queue that seems empty and unused. Without a leader, a passive declare of a quorum
// queue succeeds and counts nothing, but a basic.get fails.
//
// That request gets a message if one has just arrived, or if an election has just ended. The message is kept as in any
// scan, and the run starts again. An unanswered request can use a delivery too, so a queue with a low delivery limit is
// not read. A hold queue is, because its limit only ends a wait.
func (g *guard) confirmEmpty(ctx context.Context, m *mover, f vhostInfo, isMigrating bool) error {
	s := m.source
	optional, cancel := context.WithTimeout(ctx, optionalTimeout)
	defer cancel()
	apiErr := g.readSource(optional, f)
	if g.hasLiveSettings && !g.isQuorumSource() {
		return nil
	}
	mayDrop := g.isQuorumSource() && !g.isHold
	isSlow := f.api != nil && apiErr != nil && optional.Err() != nil // as it is during an election
	mayHavePolicy := !g.hasLiveSettings && !g.isHold
	mayLose := mayDrop && (isSlow || g.sourceSettings.Check(g.version) != nil)
	if !mayLose || g.acceptLoss {
		mayLose = g.checkSource(ctx, m, isMigrating) != nil && !g.acceptLoss
	}
	if mayLose || mayHavePolicy && g.cfg.NoTestRead {
		if f.api != nil && (apiErr == nil || isSlow || g.cfg.NeedsManagement) {
			return confirmThroughAPI(ctx, s, f)
		}
		return recountOnAnotherNode(ctx, m)
	}
	var d *amqp091.Delivery
	err := s.ask(ctx, func() error {
		return s.withTimeout(func() (err error) {
			d, err = s.conn.Get(s.ch, s.queue)
			return err
		})
	})
	switch {
	case d != nil:
		mayBeAtLimit := mayHavePolicy && (deliveryCount(d) > 0 || apiErr != nil && mayDrop)
		if mayBeAtLimit && !m.needsCopy(d) && g.copyObstacle(context.WithoutCancel(ctx), m, isMigrating) == "" {
			m.limitTracker = &deliveryLimitTracker{limit: deliveryCount(d), canCopy: true} // assume the worst
		}
		m.keepUnread(d)
		if g.isHold { // receiveRequeued may read on
			err = cmp.Or(err, g.chooseReading(s))
		}
		return cmp.Or(err, s.wrongCountError())
	case amqp.ReplyCode(err) != 0: // a stream has no basic.get, and a count needs no read permission
		return nil
	}
	return err
}

// confirmThroughAPI waits for the management API, whose statistics lag, to agree with a count of 0.
func confirmThroughAPI(ctx context.Context, s *source, f vhostInfo) error {
	waiting, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	for {
		isEmpty := f.api.IsEmpty(waiting, f.vhost, s.queue)
		switch counts, err := s.firstCount(ctx); {
		case err != nil:
			return err
		case counts.Messages > 0:
			return s.wrongCountError()
		case isEmpty:
			return nil
		case waiting.Err() != nil:
			return s.leaveNode()
		}
		_ = sleep.For(waiting, idleWait) // the next round notices the end
	}
}

// recountOnAnotherNode checks a count of 0 with AMQP alone. It notices a cut-off node, but not a lost majority.
func recountOnAnotherNode(ctx context.Context, m *mover) error {
	optional, cancel := context.WithTimeout(ctx, optionalTimeout)
	defer cancel()
	amqp.AvoidNode(m.source.conn.Address)
	if other, err := openSource(optional, m.opts); err == nil {
		defer other.conn.Close(ctx)
		if counts, _ := other.firstCount(optional); counts.Messages > 0 {
			return m.source.wrongCountError()
		}
	}
	amqp.RestoreNode(m.source.conn.Address) // the process's other connections choose by the same list
	if ctx.Err() != nil {
		return interruptedError(ctx)
	}
	m.warn("queue %q seems empty, as it would without a leader. Confirming that needs the management API, "+
		"because a read could drop a message at the delivery limit.", m.source.queue)
	return nil
}

func (s *source) wrongCountError() error {
	return fmt.Errorf("%w, because queue %q seemed empty through %s but has messages: run again",
		errNoAnswer, s.queue, s.conn.Address)
}
