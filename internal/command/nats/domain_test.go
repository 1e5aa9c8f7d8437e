package nats_test

import (
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/commandtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/natstest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
)

func TestDomain(t *testing.T) {
	t.Parallel()
	hub, leaf := natstest.NewLeaf(t)
	f := &fixture{server: leaf, Shell: commandtest.New(t, leaf.Password())}
	_, f.js = hub.Connect(t)
	s := spec("orders", "orders-dlq")
	s.Domain = "hub"
	f.m = f.provision(s)
	f.dead("orders-dlq", "orders", "a")
	f.as(leaf.URL())
	f.Run("audit --nats --nats-domain nowhere", 2, `does not answer in domain "nowhere"`)
	f.Run("import-config --nats --nats-domain hub", 0, `nats.domain = "hub"`)
	f.as(leaf.URLForRole(t, f.m, topology.AccessOperator))
	f.Run("dlq replay orders.json", 0)
	f.has("orders", "a")
	f.server, f.Shell = hub, commandtest.New(t, hub.Password())
	f.Write("orders.json", f.m.Encode())
	f.as(hub.URLForRole(t, f.m, topology.AccessOperator))
	f.Run("verify orders.json", 0)
}

func TestStatusNamesHiddenFaults(t *testing.T) {
	f := setup(t)
	ctx := t.Context()
	consumer, err := f.js.Consumer(ctx, "orders", "orders-consumer")
	f.Must(err)
	config := consumer.CachedInfo().Config
	config.MaxDeliver = 1
	_, err = f.js.UpdateConsumer(ctx, "orders", config)
	f.Must(err)
	for _, answer := range []string{"-NAK", "+ACK"} {
		_, err = f.js.Publish(ctx, "orders.a", nil)
		f.Must(err)
		m, err := consumer.Next()
		f.Must(err)
		// Msg.Nak does not wait for the server, so the next pull could overtake it.
		_, err = f.js.Conn().RequestWithContext(ctx, m.Reply(), []byte(answer))
		f.Must(err)
	}
	stream, err := f.js.Stream(ctx, "orders-dlq")
	f.Must(err)
	closed := stream.CachedInfo().Config
	closed.Subjects = []string{natstopology.DeletingSubject("orders-dlq")}
	_, err = f.js.UpdateStream(ctx, closed)
	f.Must(err)
	f.Run("status orders.json", 1, "1 of its messages past max_deliver", "closed by an interrupted delete")
}
