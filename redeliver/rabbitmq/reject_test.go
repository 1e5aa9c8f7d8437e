package rabbitmq_test

import (
	"context"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// newAtMostOnce provisions a work queue that drops a rejected message if it has no route. Without a key, rejected
// messages keep their own.
func newAtMostOnce(t *testing.T, kind topology.QueueType, key string) *world {
	t.Helper()
	route := topology.Arguments{rmqtopology.ArgDeadLetterExchange: "amq.topic"}
	if key != "" {
		route[rmqtopology.ArgDeadLetterKey] = key
	}
	w := newWorld(t, func(s *rmqtopology.Spec) {
		s.Convention, s.QueueType, s.DeadLetterQueue = topology.Custom, kind, "failed"
		s.Extra = map[topology.Role]topology.Arguments{topology.RoleWork: route}
	})
	w.bind("failed", "#", "amq.topic")
	return w
}

func rejects(context.Context, *redeliver.Message) redeliver.Outcome { return redeliver.Reject(errBoom) }

func TestDeadLetterRouteLosesItsBinding(t *testing.T) {
	t.Parallel()
	for kind, key := range map[topology.QueueType]string{rmqtopology.Quorum: "dead", rmqtopology.Classic: ""} {
		t.Run(string(kind), func(t *testing.T) {
			t.Parallel()
			w := newAtMostOnce(t, kind, key)
			l := w.consume(redeliver.Config{}, rejects)
			w.unbind("failed", "#", "amq.topic")
			w.publish(ids(5)...)
			testkit.WaitFor(t, func() (bool, string) {
				s := l.Stats()
				return s.SetAsideFailed+s.DeadLettered >= 5, fmt.Sprint(s)
			})
			h := l.Health()
			if h.Status != redeliver.HealthDegraded || !strings.Contains(fmt.Sprint(h.Reasons), "failed") {
				t.Fatalf("without the binding: %+v, %+v", h, l.Stats())
			}
			w.bind("failed", "#", "amq.topic")
			l.await(redeliver.EventDeadLettered, 5)
			w.drained("failed", ids(5)...)
		})
	}
}

// A consumer without write permission rejects. Readers of the dead-letter queue cannot tell the difference.
func TestCopyLooksLikeAReject(t *testing.T) {
	t.Parallel()
	w := newAtMostOnce(t, rmqtopology.Classic, "dead")
	readOnly := w.withNewUser()
	readOnly.permit("^$", "^orders$")
	var got []map[string]any
	for _, turn := range []*world{readOnly, w} {
		l := turn.consume(redeliver.Config{}, rejects)
		w.send(amqp091.Publishing{MessageId: "a", Expiration: "600000", Headers: amqp091.Table{"own": "header"}})
		l.await(redeliver.EventDeadLettered, 1)
		if h, s := l.Health(), l.Stats(); h.Status != redeliver.HealthOK || s.SetAsideFailed != 0 {
			t.Errorf("%+v, %+v", h, s)
		}
		l.mustStop()
		d := w.drained("failed", "a")[0]
		headers := amqp.PlainHeaders(d.Headers)
		for _, entry := range rmqtopology.History(headers) {
			if death, _ := entry.(map[string]any); death["time"] != nil {
				death["time"] = "set"
			}
		}
		headers["route"] = d.Exchange + " " + d.RoutingKey
		got = append(got, headers)
	}
	for name, want := range got[0] {
		if !reflect.DeepEqual(got[1][name], want) {
			t.Errorf("header %s of the copy is %#v, want %#v", name, got[1][name], want)
		}
	}
}
