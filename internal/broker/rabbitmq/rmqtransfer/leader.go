package rmqtransfer

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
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
func (s *source) ask(ctx context.Context, request func() error) error {
	stop := context.AfterFunc(ctx, s.conn.Abandon)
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
// scan, and the run starts again.
func (g *guard) confirmEmpty(ctx context.Context, m *mover, f vhostInfo, isMigrating bool) error {
	s := m.source
	optional, cancel := context.WithTimeout(ctx, optionalTimeout)
	defer cancel()
	_ = g.readSource(optional, f) // the manifest's settings stand in
	if g.hasLiveSettings && !g.isQuorumSource() {
		return nil
	}
	if mayLose := g.checkSource(ctx, m, isMigrating) != nil; mayLose {
		if f.api != nil && f.api.LacksMajority(ctx, f.vhost, s.queue) {
			return s.leaveNode()
		}
		return nil
	}
	var d amqp091.Delivery
	var isFound bool
	err := s.ask(ctx, func() error {
		return s.withTimeout(func() (err error) {
			d, isFound, err = s.ch.Get(s.queue, false)
			return err
		})
	})
	switch {
	case isFound:
		amqp.Empty(0).Record(&d)
		m.keepUnread(&d)
		return fmt.Errorf("%w, because queue %q seems empty through %s but delivers a message: run again",
			errNoAnswer, s.queue, s.conn.Address)
	case amqp.ReplyCode(err) != 0: // a stream has no basic.get, and a count needs no read permission
		return nil
	}
	return err
}
