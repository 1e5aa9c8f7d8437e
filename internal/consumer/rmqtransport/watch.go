package rmqtransport

import (
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

const (
	// checkInterval is how long a session receives nothing before it checks its queue.
	checkInterval = 10 * time.Second
	// answerTimeout is how long a queue may take to answer through a node, before the next node is tried.
	answerTimeout = 10 * time.Second
	// maxStalledChecks is how many checks in a row must find ready messages before the session ends. One check is not
	// enough, because a message may have just arrived.
	maxStalledChecks = 2
	// busyBytes is how much a connection reads within answerTimeout, at least, if deliveries delay an answer.
	busyBytes = 64 << 10
)

// watch ends a session that gets no messages although it could. The broker reports neither cause:
//
//   - The node is cut off from its peers. It keeps its clients, and answers heartbeats.
//   - The consumer is detached from its queue. On RabbitMQ 3.10 and 4.0 this happens if a quorum queue is deleted and
//     recreated within about 20 ms (measured; 4.3 closes the connection). The new queue treats its first messages as
//     delivered, and the others stay ready.
func (s *session) watch() {
	for checkedAt, stalledChecks := time.Now(), 0; ; {
		deliveredAt := s.lastDelivery()
		if deliveredAt.After(checkedAt) {
			checkedAt, stalledChecks = deliveredAt, 0
		}
		// The jitter lets one session check the node for all that share its connection.
		select {
		case <-s.lifetime.Done():
			return
		case <-time.After(time.Until(checkedAt.Add(checkInterval)) + rand.N(checkInterval/10)): //nolint:gosec // no secret
		}
		if s.lastDelivery().After(deliveredAt) {
			continue
		}
		c := s.active.Load()
		isStalled, isAnswered := s.awaitCheck(c)
		if checkedAt = time.Now(); isStalled {
			stalledChecks++
		} else {
			stalledChecks = 0
		}
		var lost consumer.LostError
		switch {
		case s.stopped.Load(), s.hasEnded.Load():
			return
		case s.lastDelivery().After(deliveredAt):
			continue
		case !isAnswered:
			lost = consumer.LostError{Reason: consumer.LostNode, Err: fmt.Errorf(
				"the queue does not answer through %s; check that the node reaches its peers", c.conn.Address)}
		case stalledChecks == maxStalledChecks:
			lost = consumer.LostError{Reason: consumer.LostDetached, Err: fmt.Errorf(
				"or %s is cut off from its peers: it keeps back ready messages", c.conn.Address)}
		default:
			continue
		}
		c.conn.Avoid()
		s.endLifetime(&lost)
		s.abandon()
		return
	}
}

// awaitCheck runs [session.check] until answerTimeout. It waits longer while deliveries keep the node's first answer
// back, such as a large message on a slow network.
func (s *session) awaitCheck(c *channel) (isStalled, isAnswered bool) {
	var isNodeHeard atomic.Bool
	answer := make(chan bool, 1)
	go func() { answer <- s.check(c, &isNodeHeard) }()
	for {
		bytesRead := c.conn.BytesRead()
		select {
		case isStalled = <-answer:
			return isStalled, true
		case <-s.lifetime.Done():
			return false, false
		case <-time.After(answerTimeout):
			if isNodeHeard.Load() || c.conn.BytesRead()-bytesRead < busyBytes {
				return false, false
			}
		}
	}
}

// check sends requests that a cut-off node cannot answer, and reports whether the queue keeps back ready messages. It
// uses the consuming channel, because opening another could exceed a channel limit and close the connection. Errors
// close that channel, so Receive reports them.
func (s *session) check(c *channel, isNodeHeard *atomic.Bool) (isStalled bool) {
	s.consumerMu.Lock()
	defer s.consumerMu.Unlock()
	cfg := &s.broker.cfg
	// A full window explains the silence. A single active consumer must notice the fault even then, because its
	// successor runs the same messages.
	s.mu.Lock()
	isExplained := s.phase != phaseIdle || c != s.active.Load() || s.isWindowFull() && !cfg.SingleActive
	s.mu.Unlock()
	if s.stopped.Load() || isExplained {
		return false
	}
	if s.watchesMigration && !s.quorum43 {
		queue, err := c.ch.QueueDeclarePassive(s.queue, true, false, false, false, nil)
		isNodeHeard.Store(true)
		if err != nil || queue.Messages > 0 && !cfg.SingleActive {
			return err == nil && cfg.Quorum
		}
	}
	servedAt := &s.sharedConn.servedAt
	if !cfg.Quorum || c.extraConn == nil && time.Since(time.Unix(0, servedAt.Load())) < checkInterval/2 {
		return false
	}
	// A cut-off leader still answers a passive declare. It cannot add a consumer, because that needs a majority. This
	// consumer has a low priority, so it gets a message only if the session's own consumer cannot.
	err := c.ch.Qos(1, 0, false)
	isNodeHeard.Store(true)
	args := amqp091.Table{rmqtopology.ArgConsumerPriority: int32(-1), rmqtopology.ArgReleases: s.watchesMigration}
	if err == nil && s.newest.Probe(s.queue, args) == nil && c.extraConn == nil {
		servedAt.Store(time.Now().UnixNano())
	}
	return false
}
