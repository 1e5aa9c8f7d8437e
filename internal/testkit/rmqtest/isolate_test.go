package rmqtest_test

import (
	"fmt"
	"testing"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

func TestCrashedWorkerOfADeletedQueueStopsNoOther(t *testing.T) {
	testtier.Full(t)
	t.Parallel()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	if !rmqtest.HasVersion(rmqtest.Shared(t), "4.0") {
		t.Skip("IsolateDeadLettering needs RabbitMQ 4.0")
	}
	b := rmqtest.Dedicated(t, rmqtest.Options{})
	check(b.IsolateDeadLettering(t.Context()))
	vhost := rmqtest.VHost(t, b)
	ch := rmqtest.Channel(t, b, vhost)
	declare := func(name string) {
		t.Helper()
		_, err := ch.QueueDeclare(name, true, false, false, false, amqp091.Table{
			rmqtopology.ArgQueueType: "quorum", rmqtopology.ArgOverflow: "reject-publish", rmqtopology.ArgMessageTTL: 1,
			rmqtopology.ArgDeadLetterStrategy: "at-least-once", rmqtopology.ArgDeadLetterExchange: "",
			rmqtopology.ArgDeadLetterKey: "dead",
		})
		check(err)
	}
	declare("deleted")
	declare("older")
	_, err := b.Control(t.Context(), "eval", fmt.Sprintf(`Sup = rabbit_fifo_dlx_sup,
		{ok, Queue} = rabbit_amqqueue:lookup(rabbit_misc:r(<<%q>>, queue, <<"deleted">>)),
		Workers = [Pid || {_, Pid, _, _} <- supervisor:which_children(Sup)],
		sys:suspend(Sup), [exit(Pid, kill) || Pid <- Workers],
		{ok, _} = rabbit_amqqueue:delete(Queue, false, false, <<"test">>), sys:resume(Sup).`, vhost))
	check(err)
	declare("newer")
	_, err = ch.QueueDeclare("dead", true, false, false, false, nil)
	check(err)
	for _, queue := range []string{"older", "newer"} {
		check(ch.PublishWithContext(t.Context(), "", queue, false, false, amqp091.Publishing{}))
	}
	testkit.WaitFor(t, func() (bool, string) {
		n := rmqtest.Depth(t, b, vhost, "dead")
		return n == 2, fmt.Sprint(n, " dead letters")
	})
}
