package rmqtest_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
)

// TestCluster kills the leader of a quorum queue: another node takes over, with the messages.
func TestCluster(t *testing.T) {
	testtier.Full(t)
	t.Parallel()
	nodes := rmqtest.Cluster(t, 3, rmqtest.Options{})
	vhost := rmqtest.VHost(t, nodes[0])
	if _, err := rmqtest.Channel(t, nodes[1], vhost).QueueDeclare("orders", true, false, false, false, amqp091.Table{"x-queue-type": "quorum"}); err != nil {
		t.Fatal(err)
	}
	leader := nodes.Leader(t, vhost, "orders")
	rmqtest.Publish(t, leader, vhost, "", "orders", message("1"), message("2"))
	if err := leader.Kill(); err != nil {
		t.Fatal(err)
	}
	rest := nodes.Without(leader)
	if rest.Leader(t, vhost, "orders") == leader {
		t.Error("the dead node still leads the queue")
	}
	rmqtest.Publish(t, rest[0], vhost, "", "orders", message("3"))
	if err := leader.Restart(t.Context()); err != nil {
		t.Fatal(err)
	}
	rmqtest.WaitDepth(t, leader, vhost, "orders", 3)
	if len(nodes.Addresses()) != 3 || nodes.Addresses()[1] != nodes[1].Address() {
		t.Errorf("addresses %q", nodes.Addresses())
	}
}

// TestPartitionAndFreeze takes the leader of a quorum queue away. The majority goes on, and the node catches up.
func TestPartitionAndFreeze(t *testing.T) {
	testtier.Full(t)
	t.Parallel()
	nodes := rmqtest.Cluster(t, 3, rmqtest.Options{Partitionable: true})
	vhost := rmqtest.VHost(t, nodes[0])
	quorum := amqp091.Table{"x-queue-type": "quorum"}
	_, err := rmqtest.Channel(t, nodes[0], vhost).QueueDeclare("orders", true, false, false, false, quorum)
	testkit.Must(t, err)
	for i, fault := range []string{"partitioned", "frozen"} {
		leader := nodes.Leader(t, vhost, "orders")
		rest := nodes.Without(leader)
		begin, end := leader.Sudden().Actions(fault)
		testkit.Must(t, errors.Join(begin(), nodes.Settle(t.Context())))
		rmqtest.Publish(t, rest[0], vhost, "", "orders", message(leader.Name()))
		testkit.Must(t, end())
		rmqtest.WaitDepth(t, leader, vhost, "orders", i+1)
	}
}

// TestControl runs rabbitmqctl on a node.
func TestControl(t *testing.T) {
	testtier.Full(t)
	t.Parallel()
	b := rmqtest.Dedicated(t, rmqtest.Options{})
	out, err := b.Control(t.Context(), "eval", "rabbit_misc:version().")
	if err != nil || !strings.Contains(out, b.Version()) {
		t.Errorf("got %q, %v", out, err)
	}
	if _, err := b.Control(t.Context(), "no_such_command"); err == nil || !strings.Contains(err.Error(), "no_such_command") {
		t.Errorf("an unknown command: %v", err)
	}
	if err := b.Stop(); err != nil {
		t.Fatal(err)
	}
	if _, err := b.Control(t.Context(), "status"); err == nil {
		t.Error("Control after Stop succeeded")
	}
}
