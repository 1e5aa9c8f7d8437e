package rabbitmq_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// TestCommitAcksWithoutTheCopy shows why the consumer does not commit a copy and an ack in one transaction. RabbitMQ
// applies the ack even if no queue takes the copy. A kill right after that commit would lose the message.
func TestCommitAcksWithoutTheCopy(t *testing.T) {
	t.Parallel()
	type step func(admin *amqp091.Channel) error
	nothing := func(*amqp091.Channel) error { return nil }
	remove := func(admin *amqp091.Channel) error {
		_, err := admin.QueueDelete("hold", false, false, false)
		return err
	}
	unbind := func(admin *amqp091.Channel) error { return admin.QueueUnbind("hold", "hold", "amq.direct", nil) }
	for name, tt := range map[string]struct {
		beforeCopy, beforeCommit step
		copies                   int
	}{
		"healthy":                  {beforeCopy: nothing, beforeCommit: nothing, copies: 1},
		"missing":                  {beforeCopy: remove, beforeCommit: nothing},
		"unbound":                  {beforeCopy: unbind, beforeCommit: nothing},
		"full":                     {beforeCopy: fillHold, beforeCommit: nothing},
		"filled before the commit": {beforeCopy: nothing, beforeCommit: fillHold},
	} {
		for _, kind := range []string{string(rmqtopology.Classic), string(rmqtopology.Quorum)} {
			t.Run(name+"/"+kind, func(t *testing.T) {
				t.Parallel()
				must := func(err error) {
					t.Helper()
					if err != nil {
						t.Fatal(err)
					}
				}
				b := rmqtest.Shared(t)
				vhost := rmqtest.VHost(t, b)
				admin := rmqtest.Channel(t, b, vhost)
				for queue, limit := range map[string]int{"work": 10, "hold": 1} {
					_, err := admin.QueueDeclare(queue, true, false, false, false,
						amqp091.Table{"x-queue-type": kind, "x-max-length": limit, "x-overflow": "reject-publish"})
					must(err)
				}
				must(admin.QueueBind("hold", "hold", "amq.direct", false, nil))
				original := amqp091.Publishing{MessageId: "original", DeliveryMode: amqp091.Persistent}
				rmqtest.Publish(t, b, vhost, "", "work", original, amqp091.Publishing{MessageId: "next"})

				ch := rmqtest.Channel(t, b, vhost)
				returns := ch.NotifyReturn(make(chan amqp091.Return, 1))
				must(ch.Tx())
				must(ch.Qos(1, 0, false))
				deliveries, err := ch.Consume("work", "", false, false, false, false, nil)
				must(err)
				d := <-deliveries
				must(tt.beforeCopy(admin))
				must(ch.Publish("amq.direct", "hold", true, false, original))
				must(d.Ack(false))
				must(ch.Qos(1, 0, false)) // its answer shows that the broker has read both
				must(tt.beforeCommit(admin))
				err = ch.TxCommit()
				t.Log("the commit's error:", err, "returns:", len(returns))
				select {
				case <-deliveries: // the queue has applied the ack, or an error has closed the channel
				case <-time.After(waitTimeout):
				}
				_ = ch.Close()
				testkit.WaitFor(t, func() (bool, string) {
					q, err := admin.QueueDeclarePassive("work", true, false, false, false, nil)
					return err == nil && q.Consumers == 0 && q.Messages > 0, fmt.Sprint(q, err)
				})
				copies := 0
				if _, err := admin.QueueDeclarePassive("hold", true, false, false, false, nil); err == nil {
					testkit.WaitFor(t, func() (bool, string) {
						return rmqtest.Depth(t, b, vhost, "hold") >= tt.copies, "the copy has not arrived"
					})
					for _, d := range rmqtest.Drain(t, b, vhost, "hold") {
						if d.MessageId == original.MessageId {
							copies++
						}
					}
				}
				left := rmqtest.Drain(t, b, vhost, "work")
				if len(left) != 1 || left[0].MessageId != "next" || copies != tt.copies {
					t.Errorf("the commit left %d messages and %d copies, want only the next message and %d",
						len(left), copies, tt.copies)
				}
			})
		}
	}
}

// fillHold publishes to the queue "hold" until it refuses a message.
func fillHold(admin *amqp091.Channel) error {
	if err := admin.Confirm(false); err != nil {
		return err
	}
	for {
		confirm, err := admin.PublishWithDeferredConfirm("", "hold", true, false, amqp091.Publishing{})
		if err != nil || !confirm.Wait() {
			return err
		}
	}
}
