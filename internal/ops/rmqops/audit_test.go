package rmqops_test

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops/rmqops"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/audittest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
)

// experiment is a vhost in which one message, the victim, is at risk.
type experiment struct {
	*testing.T
	broker *rmqtest.Broker
	vhost  string
	ch     *amqp091.Channel
}

const victim = "victim"

func (e experiment) must(err error) {
	e.Helper()
	if err != nil {
		e.Fatal(err)
	}
}

func (e experiment) publish(queue, id string) {
	rmqtest.Publish(e, e.broker, e.vhost, "", queue, amqp091.Publishing{MessageId: id, DeliveryMode: amqp091.Persistent})
}

// reject waits for a message and rejects it, so many times.
func (e experiment) reject(queue string, requeue bool, times int) {
	for range times {
		testkit.WaitFor(e, func() (bool, string) {
			d, ok, err := e.ch.Get(queue, false)
			if e.must(err); ok {
				e.must(d.Reject(requeue))
			}
			return ok, "no message in " + queue
		})
	}
}

// fail publishes a message to queue "work" and rejects it.
func (e experiment) fail(id string) {
	e.publish("work", id)
	e.reject("work", false, 1)
	// The queue answers a get after it has handled the rejection. A passive declare can overtake it.
	if _, ok, err := e.ch.Get("work", true); ok || err != nil {
		e.Fatalf("the rejected message is back: %v", err)
	}
}

// depth is 0 for a queue that does not exist.
func (e experiment) depth(queue string) int {
	ch := rmqtest.Channel(e, e.broker, e.vhost)
	defer ch.Close()
	q, err := ch.QueueDeclarePassive(queue, true, false, false, false, nil)
	if closed, ok := errors.AsType[*amqp091.Error](err); !ok || closed.Code != amqp091.NotFound {
		e.must(err)
	}
	return q.Messages
}

func (e experiment) findings() []string {
	b := rmqops.New(func(context.Context) (rmqops.Access, error) {
		return rmqops.Access{Config: rmqadmin.Config{Endpoints: []string{e.broker.ManagementURL()}, Username: e.broker.Username(), Password: e.broker.Password()}}, nil
	})
	defer b.Close()
	result, err := b.Audit(e.Context(), e.vhost)
	e.must(err)
	var ids []string
	for _, f := range result.Findings {
		ids = append(ids, string(f.Rule)+":"+f.Object)
	}
	return ids
}

func (e experiment) waitFindings(want ...string) {
	testkit.WaitFor(e, func() (bool, string) {
		got := e.findings()
		return slices.Equal(got, want), fmt.Sprintf("the findings are %q, want %q", got, want)
	})
}

func failOnce(e experiment) { e.fail(victim) }

func requeue(times int) func(experiment) {
	return func(e experiment) {
		e.publish("work", victim)
		e.reject("work", true, times)
	}
}

const (
	toEnd  = " dlx= key=end"
	quorum = " queue-type=quorum"
)

// Each loss is a vhost with "?" in the place of the defect. With the fix, the victim ends in queue "end".
var losses = map[string]struct {
	finding, vhost, defect, fix string
	since                       string
	act                         func(experiment)
	// left is the number of other messages that stay in the broken vhost.
	left int
}{
	"unbound key": {
		finding: "dead-letter-unroutable:work", act: failOnce,
		vhost: "queue work dlx=amq.direct; queue end; bind amq.direct end ?", defect: "end", fix: "work",
	},
	"missing exchange": {
		finding: "dead-letter-unroutable:work", act: failOnce,
		vhost: "queue work dlx=dead; queue end; exchange ? fanout; bind ? end", defect: "other", fix: "dead",
	},
	"delivery limit": {
		finding: "delivery-limit-drops:work", act: requeue(3),
		vhost: "queue end; queue work delivery-limit=2 ?" + quorum, fix: toEnd,
	},
	"default delivery limit": {
		finding: "delivery-limit-drops:work", act: requeue(21), since: "4.0",
		vhost: "queue end; queue work ?" + quorum, fix: toEnd,
	},
	"cycle by expiry": {
		finding: "dead-letter-cycle:work", act: func(e experiment) { e.publish("work", victim) },
		vhost: "queue work message-ttl=20 dlx= key=?; queue wait message-ttl=10 dlx= key=work; queue end; queue errors", defect: "wait", fix: "end",
	},
	"cycle by delivery limit": {
		finding: "dead-letter-cycle:work", act: requeue(2),
		vhost: "queue work delivery-limit=1 dlx= key=?" + quorum + "; queue wait message-ttl=10 dlx= key=work; queue end; queue errors", defect: "wait", fix: "end",
	},
	"DLQ with a TTL": {
		finding: "dlq-expires:end", act: failOnce,
		vhost: "queue work" + toEnd + "; queue end ?", defect: "message-ttl=10",
	},
	"DLQ that drops its head": {
		finding: "dlq-overflows:end", act: func(e experiment) { e.fail(victim); e.fail("newer") }, left: 1,
		vhost: "queue work" + toEnd + "; queue end ?", defect: "max-length=1",
	},
	"DLQ that rejects": {
		finding: "dlq-overflows:end", act: func(e experiment) { e.publish("end", "older"); e.fail(victim) }, left: 1,
		vhost: "queue work" + toEnd + "; queue end overflow=reject-publish ?", defect: "max-length=1",
	},
	"auto-delete DLQ": {
		finding: "dlq-temporary:end", vhost: "queue work" + toEnd + "; queue end ?", defect: "auto_delete=true",
		act: func(e experiment) {
			e.fail(victim)
			deliveries, err := e.ch.Consume("end", "", false, false, false, false, nil)
			e.must(err)
			<-deliveries
			e.must(e.ch.Close())
		},
	},
	"hold queue without a way back": {
		finding: "hold-queue-no-return:wait", act: func(e experiment) { e.publish("wait", victim) },
		vhost: "queue end; queue wait message-ttl=10 dlx= ?", fix: "key=end",
	},
	"shadowed policy": {
		finding: "policy-shadowed:dlx", act: failOnce,
		vhost: "queue work; queue end; policy dlx ^work 1" + toEnd +
			"; policy cap ^work 2 max-length=9 overflow=reject-publish ?",
		fix: toEnd,
	},
	"policy for another queue type": {
		finding: "policy-not-applied:dlx", act: failOnce,
		vhost: "queue work; queue end; policy dlx ^work 1 ?" + toEnd, defect: "delivery-limit=5",
	},
}

func start(t *testing.T, b *rmqtest.Broker, statements string) experiment {
	t.Helper()
	e := experiment{T: t, broker: b, vhost: rmqtest.VHost(t, b)}
	if status, answer := rmqtest.Request(t, b, http.MethodPost, "/api/definitions/"+url.PathEscape(e.vhost), json.RawMessage(audittest.Definitions(statements))); status >= 300 {
		t.Fatalf("importing %s: %s", statements, answer)
	}
	e.ch = rmqtest.Channel(t, b, e.vhost)
	return e
}

// TestFindingsLoseMessages does the same in two vhosts. The one with the finding loses the message. The one with the
// fix has no finding, and keeps it.
func TestFindingsLoseMessages(t *testing.T) {
	t.Parallel()
	for name, tc := range losses {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := rmqtest.AtLeast(t, cmp.Or(tc.since, "3.10"))
			broken, fixed := start(t, b, strings.ReplaceAll(tc.vhost, "?", tc.defect)), start(t, b, strings.ReplaceAll(tc.vhost, "?", tc.fix))
			broken.waitFindings(tc.finding)
			fixed.waitFindings()
			tc.act(broken)
			tc.act(fixed)

			rmqtest.WaitDepth(t, b, fixed.vhost, "end", tc.left+1)
			if !fixed.hasVictim() {
				t.Error("the fix does not keep the message")
			}
			testkit.WaitFor(t, func() (bool, string) {
				n := broken.depth("work") + broken.depth("wait") + broken.depth("work") + broken.depth("end")
				return n == tc.left, fmt.Sprint(n, " messages are left")
			})
			if tc.left > 0 && broken.hasVictim() {
				t.Error("the message was not lost")
			}
		})
	}
}

func (e experiment) hasVictim() bool {
	return slices.ContainsFunc(rmqtest.Drain(e, e.broker, e.vhost, "end"), func(d amqp091.Delivery) bool { return d.MessageId == victim })
}

func TestConsumedHoldQueueLosesMessages(t *testing.T) {
	t.Parallel()
	e := start(t, rmqtest.Shared(t), "queue work dlx= key=pause; queue pause message-ttl=3600000 dlx= key=work; queue errors")
	e.waitFindings()
	deliveries, err := e.ch.Consume("pause", "", true, false, false, false, nil)
	e.must(err)
	e.waitFindings("hold-queue-consumed:pause")
	e.fail(victim)
	if d := <-deliveries; d.MessageId != victim || e.depth("pause")+e.depth("work") > 0 {
		t.Errorf("the consumer got %q, or the message can still be retried", d.MessageId)
	}
}

func TestLoopWithoutExitNeverEnds(t *testing.T) {
	t.Parallel()
	e := start(t, rmqtest.Shared(t), "queue work dlx= key=pause; queue pause message-ttl=1 dlx= key=work")
	e.waitFindings("retry-loop-no-exit:pause")
	e.publish("work", victim)
	e.reject("work", false, 50)
	rmqtest.WaitDepth(t, e.broker, e.vhost, "work", 1)
}
