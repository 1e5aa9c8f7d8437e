package rmqtransport

import (
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
)

// checkInterval is how often an idle session checks its queue. maxStalledChecks is how many checks in a row must find
// ready messages before the session ends. One check is not enough, because a message may have just arrived.
const (
	checkInterval    = 10 * time.Second
	maxStalledChecks = 2
)

// watch ends a session whose consumer is detached from its queue. On RabbitMQ 3.10 and 4.0 this happens if a quorum
// queue is deleted and recreated within about 20 ms (measured; 4.3 closes the connection). The consumer gets no more
// messages and no basic.cancel. The new queue still counts the consumer, and treats the first messages, up to the
// prefetch, as delivered to it. The symptom is a queue with ready messages while the session has settled everything and
// receives nothing. Such a session loses nothing by resubscribing, so a wrong guess is harmless. The broker then
// redelivers those first messages.
func (s *session) watch() {
	ticker := time.NewTicker(checkInterval)
	defer ticker.Stop()
	for previousTag, stalledChecks := uint64(0), 0; ; {
		select {
		case <-s.abandoned:
			return
		case <-ticker.C:
		}
		lastTag := s.lastTag.Load()
		isIdle := lastTag == previousTag && lastTag == s.settledCount.Load()
		previousTag = lastTag
		if !isIdle {
			stalledChecks = 0
			continue
		}
		queue, err := s.sharedConn.conn.FindQueue(s.queue)
		switch {
		case s.stopped.Load(), s.hasEnded.Load(), amqp.ReplyCode(err) == amqp091.AccessRefused:
			return
		case err != nil, queue.Messages == 0, s.lastTag.Load() != lastTag: // an error is no sign of a detached consumer
			stalledChecks = 0
			continue
		}
		stalledChecks++
		if stalledChecks == maxStalledChecks {
			s.isDetached.Store(true)
			s.abandon()
			return
		}
	}
}
