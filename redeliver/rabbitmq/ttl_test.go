package rabbitmq_test

import (
	"context"
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// withoutRoute makes a quorum queue without a dead-letter exchange, whose consumers publish the dead letters.
func withoutRoute(s *rmqtopology.Spec) {
	s.Convention, s.QueueType, s.DeadLetterQueue = topology.Custom, rmqtopology.Quorum, "failed"
	s.DeadLetterVia = rmqtopology.ViaPublish
}

func TestMessageIsDeadLetteredBeforeItsTTLEnds(t *testing.T) {
	t.Parallel()
	const ttl = 10 * time.Minute
	for name, tt := range map[string]struct {
		expiration string
		arguments  topology.Arguments
	}{
		"its own":     {expiration: strconv.FormatInt(ttl.Milliseconds(), 10)},
		"the queue's": {arguments: topology.Arguments{rmqtopology.ArgMessageTTL: ttl.Milliseconds()}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, withoutRoute, func(s *rmqtopology.Spec) {
				s.Extra = map[topology.Role]topology.Arguments{topology.RoleWork: tt.arguments}
			})
			l := w.consume(redeliver.Config{}, func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
				switch {
				case m.ID == "long wait":
					return redeliver.RetryAfter(ttl+time.Second, errBoom)
				case m.RetryCount < 2:
					return redeliver.Retry(errBoom)
				}
				return redeliver.Ack()
			})

			w.send(
				amqp091.Publishing{MessageId: "long wait", Expiration: tt.expiration},
				amqp091.Publishing{MessageId: "no timestamp", Expiration: tt.expiration},
				amqp091.Publishing{MessageId: "timestamp", Expiration: tt.expiration, Timestamp: time.Now()},
				amqp091.Publishing{MessageId: "old timestamp", Expiration: tt.expiration, Timestamp: time.Now().Add(-time.Hour)},
			)
			l.await(redeliver.EventDeadLettered, 1)
			testkit.WaitFor(t, func() (bool, string) { return l.Stats().Acked == 3, fmt.Sprint(l.Stats()) })
			l.mustStop()

			dead := w.drained("failed", "long wait")[0]
			cause := dead.Headers[topology.HeaderCause]
			if cause != "would outlive the queue's retention" || dead.Expiration != "" {
				t.Errorf("the dead letter has the cause %q and the expiration %q", cause, dead.Expiration)
			}
			w.waitDepth("orders", 0)
		})
	}
}
