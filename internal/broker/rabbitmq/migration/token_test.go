package migration

import (
	"context"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/secret"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

func TestARunOutlastsItsTokens(t *testing.T) {
	t.Parallel()
	const lifetime = 10 * time.Second
	issuer, file := rmqtest.NewIssuer(t), filepath.Join(t.TempDir(), "token")
	y := newYard(t, rmqtest.Dedicated(t, issuer.Options()), rmqtopology.Quorum)
	ids := y.fill(100)
	write := func(length func(int) int) error {
		token := issuer.Token("terraform", time.Now().Add(lifetime),
			"tag:administrator", "configure:*/*", "write:*/*/*", "read:*/*/*")
		return os.WriteFile(file, []byte(token[:length(len(token))]), 0o600)
	}
	whole := func(n int) int { return n }
	testkit.Must(t, write(whole))
	ctx, stop := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	defer wg.Wait()
	defer stop()
	client, err := rmqadmin.New(rmqadmin.Config{
		Endpoints: []string{y.b.ManagementURL()}, AMQPEndpoints: []string{"amqp://" + y.b.Address()},
		Token: secret.File(file),
	})
	testkit.Must(t, err)
	defer client.Close()
	_, err = client.Ping(ctx)
	testkit.Must(t, err)
	// The agent writes in place, and slowly.
	wg.Go(func() {
		for sleep.For(ctx, 2*time.Second) == nil {
			_ = write(func(n int) int { return n - 10 })
			time.Sleep(200 * time.Millisecond)
			_ = write(whole)
		}
	})
	o := Options{Client: client, VHost: y.vhost, Queue: y.after()}
	// A job outlasts the first tokens, and messages arrive meanwhile.
	ch := rmqtest.Channel(t, y.b, y.vhost)
	testkit.Must(t, ch.Qos(1, 0, false))
	deliveries, err := ch.Consume("orders", "job", false, false, false, false, nil)
	testkit.Must(t, err)
	job := <-deliveries
	wg.Go(func() {
		_ = sleep.For(ctx, 2*lifetime)
		_ = ch.PublishWithContext(ctx, "topic", "order.made", false, false, message("new"))
		_ = sleep.For(ctx, lifetime/2)
		_, _ = ch.Cancel("job", false), job.Ack(false)
	})
	if y.runTo(o).Resumed {
		t.Error("the run has lost its connection, and resumed")
	}
	y.settled(y.after())
	y.exactly(inAnyOrder(y.deliveries()), append(ids[1:], "new"), 0)
}
