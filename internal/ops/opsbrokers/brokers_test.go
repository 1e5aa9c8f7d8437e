package opsbrokers_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/rabbitmq/amqp091-go"
	"golang.org/x/sync/errgroup"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops/opsbrokers"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops/rmqops"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops/sqsops"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

// together has many callers open each topic anew and read it, all at once.
func together(t *testing.T, all opsbrokers.Brokers, manifests []topology.Manifest, peeked int) {
	t.Helper()
	defer all.Close()
	var group errgroup.Group
	for _, m := range manifests {
		for name, read := range map[string]func(ops.Topic) error{
			"verify": func(topic ops.Topic) error {
				r, err := topic.Verify(t.Context())
				if err == nil && len(r.Objects) == 0 {
					return fmt.Errorf("nothing was compared: %+v", r)
				}
				return err
			},
			"status": func(topic ops.Topic) error {
				s, err := topic.Status(t.Context())
				if err == nil && (len(s.Queues) != 2 || s.Queues[0].Missing) {
					return fmt.Errorf("%+v", s)
				}
				return err
			},
			"peek": func(topic ops.Topic) error {
				p, err := topic.Peek(t.Context(), topology.RoleDeadLetter, ops.PeekOptions{})
				if err == nil && len(p.Messages) != peeked {
					return fmt.Errorf("%d messages, want %d", len(p.Messages), peeked)
				}
				return err
			},
		} {
			group.Go(func() error {
				topic, err := all.Open(t.Context(), m)
				if err == nil {
					err = read(topic)
				}
				if err != nil {
					return fmt.Errorf("%s of topic %s: %w", name, m.Topic, err)
				}
				return nil
			})
		}
	}
	if err := group.Wait(); err != nil {
		t.Error(err)
	}
}

func TestTogetherOnRabbitMQ(t *testing.T) {
	t.Parallel()
	broker := rmqtest.Shared(t)
	vhost := rmqtest.VHost(t, broker)
	ch := rmqtest.Channel(t, broker, vhost)
	var manifests []topology.Manifest
	for i := range 6 {
		id := rmqtopology.Identity{Topic: fmt.Sprintf("orders%d", i), VHost: vhost}
		spec := rmqtopology.Spec{Identity: id, DeadLetterQueue: id.DeadLetterQueueName()}
		m, err := spec.Manifest()
		if err != nil {
			t.Fatal(err)
		}
		for _, q := range rmqtopology.ObjectsOf(m).Queues {
			if _, err := ch.QueueDeclare(q.Name, true, false, false, false, amqp091.Table(q.Arguments)); err != nil {
				t.Fatal(err)
			}
		}
		rmqtest.Publish(t, broker, vhost, "", spec.DeadLetterQueue, amqp091.Publishing{MessageId: "one"})
		manifests = append(manifests, m)
	}
	asked := 0
	all := opsbrokers.Brokers{sqstopology.Name: sqsops.New(sqsops.Access{}), rmqtopology.Name: rmqops.New(func(context.Context) (rmqops.Access, error) {
		asked++ // the race detector sees a second caller
		cfg := rmqadmin.Config{Endpoints: []string{broker.ManagementURL()}, Username: broker.Username(), Password: broker.Password()}
		return rmqops.Access{Config: cfg, AMQP: func(vhost string) (*amqp.Broker, error) {
			settings := amqp.Config{URL: "amqp://" + broker.Address(), VHost: vhost}
			cfg.Authenticate(&settings)
			return amqp.NewBroker(settings)
		}}, nil
	})}
	together(t, all, manifests, 1)
	if asked != 1 {
		t.Errorf("access was asked for %d times", asked)
	}
}

func TestTogetherOnSQS(t *testing.T) { // not parallel: the SDK takes credentials from the environment
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/x-amz-json-1.0")
		_ = json.NewEncoder(w).Encode(map[string]any{"Attributes": map[string]string{"ApproximateNumberOfMessages": "0", "QueueArn": "arn"}})
	}))
	defer service.Close()
	for name, value := range map[string]string{"AWS_ACCESS_KEY_ID": "id", "AWS_SECRET_ACCESS_KEY": "secret", "AWS_EC2_METADATA_DISABLED": "true", "AWS_CONFIG_FILE": "none", "AWS_SHARED_CREDENTIALS_FILE": "none"} {
		t.Setenv(name, value)
	}
	var manifests []topology.Manifest
	for i := range 6 { // in two regions
		id := sqstopology.Identity{Topic: fmt.Sprintf("orders%d", i), Region: fmt.Sprintf("eu-west-%d", 1+i%2), Account: "123456789012"}
		m, err := sqstopology.Spec{
			Identity: id, DeadLetterQueue: id.DeadLetterQueueName(), Endpoint: service.URL, Retry: topology.RetryPolicy{MaxRetries: 3, Delays: []time.Duration{time.Minute}},
		}.Manifest()
		if err != nil {
			t.Fatal(err)
		}
		manifests = append(manifests, m)
	}
	together(t, opsbrokers.Brokers{rmqtopology.Name: rmqops.New(nil), sqstopology.Name: sqsops.New(sqsops.Access{Endpoint: service.URL})}, manifests, 0)
}
