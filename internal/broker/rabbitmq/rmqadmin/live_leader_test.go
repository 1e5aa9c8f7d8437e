package rmqadmin

import (
	"errors"
	"testing"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// A passive declare counts 0 messages in a queue that has no leader.
func TestLiveSafeDeleteKeepsAQueueWithoutALeader(t *testing.T) {
	t.Parallel()
	b := rmqtest.Dedicated(t, rmqtest.Options{})
	// RabbitMQ refuses a basic.get in all but the first case.
	for name, tc := range map[string]struct {
		read      string
		arguments topology.Arguments
	}{
		"usual":                  {read: ".*"},
		"no read permission":     {read: "^$"},
		"single active consumer": {read: ".*", arguments: topology.Arguments{rmqtopology.ArgSingleActiveConsumer: true}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			vhost := rmqtest.VHost(t, b)
			user, password := rmqtest.User(t, b, vhost, ".*", ".*", tc.read, "administrator")
			c := liveClient(t, b, func(cfg *Config) { cfg.Username, cfg.Password = user, password })
			c.newCountTimeout = 2 * time.Second
			makeQueue(t, c, vhost, "recovering", rmqtopology.Quorum, tc.arguments)
			rmqtest.Publish(t, b, vhost, "", "recovering", amqp091.Publishing{}, amqp091.Publishing{})
			restart := rmqtest.StopQueue(t, b, vhost, "recovering")

			// Tries both proofs.
			request := SafeDelete{VHost: vhost, Queues: []string{"recovering"}, RefuseDeadLetterTarget: true}
			result, err := c.SafeDelete(t.Context(), request)
			_ = wantRefused(t, result, err, "recovering")
			restart()
			if n := rmqtest.Depth(t, b, vhost, "recovering"); n != 2 {
				t.Errorf("%d messages are left, want 2", n)
			}
		})
	}
}

func TestLiveHalfDeclared(t *testing.T) {
	t.Parallel()
	c, b, vhost := live(t, nil)
	c.leaderTimeout = 3 * time.Second
	makeQueue(t, c, vhost, "new", rmqtopology.Quorum, nil)
	makeQueue(t, c, vhost, "single", rmqtopology.Quorum, topology.Arguments{"x-single-active-consumer": true})
	for _, name := range []string{"new", "single", "missing"} {
		if deleted, err := c.DeleteHalfDeclared(t.Context(), vhost, name); deleted || err != nil {
			t.Errorf("queue %s: deleted = %v, %v", name, deleted, err)
		}
	}

	rmqtest.HalfDeclare(t, b, vhost, "half", `{"x-queue-type": "quorum"}`)
	var leaderless *NoLeaderError
	if err := c.RequireLeaders(t.Context(), vhost, "new", "half"); !errors.As(err, &leaderless) || leaderless.Queue != "half" {
		t.Errorf("RequireLeaders = %v", err)
	}
	if deleted, err := c.DeleteHalfDeclared(t.Context(), vhost, "half"); !deleted || err != nil {
		t.Fatalf("deleted = %v, %v", deleted, err)
	}
	makeQueue(t, c, vhost, "half", rmqtopology.Quorum, nil)
	rmqtest.Publish(t, b, vhost, "", "half", amqp091.Publishing{})
}
