// Command demo-kafka runs the quickstart for Apache Kafka on a private node. It cleans up even if it is interrupted.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/redeliver/terraform-provider-redeliver/examples/internal/demo"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/kafkatest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/kafka"
)

func main() { demo.Main(run) }

func run(ctx context.Context) error {
	demo.Heading("1. Start a Kafka node")
	cluster, err := kafkatest.Start(ctx, kafkatest.Options{})
	if err != nil {
		return err
	}
	defer cluster.Close()
	fmt.Println("Kafka at", cluster.Address())
	configFor := func(user string, m redeliver.Manifest, cfg redeliver.Config, h redeliver.Handler) kafka.Config {
		return kafka.Config{
			Brokers: cluster.Addresses(kafkatest.SASL), Manifest: m, Consumer: cfg, Handler: h,
			SASL: kafka.SASL{Mechanism: "SCRAM-SHA-512", Username: user, Password: kafkatest.Password},
		}
	}
	return demo.Stream{
		Example: "quickstart-kafka", Env: demo.EnvWithOnly("REDELIVER_KAFKA_", "BROKERS", cluster.Address()),
		AddUser: func(ctx context.Context, _, acls string) (string, error) { return addUser(ctx, cluster, acls) },
		Drift:   func(ctx context.Context) error { return causeDrift(ctx, cluster) },
		OpenPublisher: func(ctx context.Context, user string, m redeliver.Manifest) (redeliver.Publisher, error) {
			return kafka.OpenPublisher(ctx, configFor(user, m, redeliver.Config{}, nil))
		},
		Open: func(ctx context.Context, user string, m redeliver.Manifest, cfg redeliver.Config, h redeliver.Handler,
		) (redeliver.Runner, error) {
			return kafka.Open(ctx, configFor(user, m, cfg, h))
		},
		HandleDead: func(ctx context.Context, user string, m redeliver.Manifest, cfg redeliver.Config,
			h redeliver.DeadHandler,
		) (redeliver.Runner, error) {
			return kafka.HandleDead(ctx, configFor(user, m, cfg, nil), h)
		},
	}.Run(ctx)
}

// addUser creates a user with the ACLs of Terraform's output, and returns its name.
func addUser(ctx context.Context, cluster *kafkatest.Cluster, output string) (string, error) {
	var outputACLs []kafkatopology.ACL
	if err := json.Unmarshal([]byte(output), &outputACLs); err != nil {
		return "", fmt.Errorf("reading the ACLs: %w", err)
	}
	acls, err := kafkatest.ConvertACLs(outputACLs)
	if err != nil {
		return "", err
	}
	user, err := cluster.AddUser(ctx, acls...)
	return user.Username, err
}

func causeDrift(ctx context.Context, cluster *kafkatest.Cluster) error {
	fmt.Println("topic orders-dlq: retention.ms -1 -> 86400000")
	client, err := cluster.Dial(ctx)
	if err != nil {
		return err
	}
	defer client.Close()
	change := []kadm.AlterConfig{{Name: kafkatopology.RetentionMs, Value: new("86400000")}}
	responses, err := kadm.NewClient(client).AlterTopicConfigs(ctx, change, "orders-dlq")
	for _, topic := range responses {
		err = errors.Join(err, topic.Err)
	}
	return err
}
