package rmqtransport

import (
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
)

// lookEvery is how often an idle session checks its queue. doubts is how many checks in a row must find ready messages
// before the session ends. One check is not enough, because a message may have just arrived.
const (
	lookEvery = 10 * time.Second
	doubts    = 2
)

// watch ends a session whose consumer is detached from its queue. On RabbitMQ 3.10 and 4.0 this happens if a quorum
// queue is deleted and recreated within about 20 ms (measured; 4.3 closes the connection). The consumer gets no more
// messages and no basic.cancel. The new queue still counts the consumer, and treats the first messages, up to the
// prefetch, as delivered to it. The symptom is a queue with ready messages while the session has settled everything and
// receives nothing. Such a session loses nothing by resubscribing, so a wrong guess is harmless. The broker then
// redelivers those first messages.
func (s *session) watch() {
	ticker := time.NewTicker(lookEvery)
	defer ticker.Stop()
	for before, doubted := uint64(0), 0; ; {
		select {
		case <-s.abandoned:
			return
		case <-ticker.C:
		}
		last := s.delivered.Load()
		idle := last == before && last == s.settled.Load()
		before = last
		if !idle {
			doubted = 0
			continue
		}
		queue, err := s.trunk.conn.FindQueue(s.queue)
		switch {
		case s.stopped.Load(), s.over.Load(), amqp.ReplyCode(err) == amqp091.AccessRefused:
			return
		case err != nil, queue.Messages == 0, s.delivered.Load() != last: // an error is no sign of a detached consumer
			doubted = 0
			continue
		}
		if doubted++; doubted == doubts {
			s.detached.Store(true)
			s.abandon()
			return
		}
	}
}
