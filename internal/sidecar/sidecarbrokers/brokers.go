// Package sidecarbrokers opens the library's consumers and publishers with the connection settings of the command.
package sidecarbrokers

import (
	"context"
	"fmt"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops/kafkaops"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops/natsops"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops/opsbrokers"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops/redisops"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops/rmqops"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops/sqsops"
	"github.com/redeliver/terraform-provider-redeliver/internal/sidecar"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/kafka"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/nats"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/rabbitmq"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/redis"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/sqs"
)

// opener reads the connection settings of one kind of broker.
type opener func(context.Context, opsbrokers.Broker, redeliver.Manifest) (brokerFactory, error)

// brokerFactory applies the connection settings to a topic. Topics share connections only if they have the very same
// settings.
type brokerFactory func(redeliver.Manifest) sidecar.Broker

var openers = map[string]opener{
	rmqtopology.Name: rabbitMQFactory, sqstopology.Name: sqsFactory, natstopology.Name: natsFactory,
	redistopology.Name: redisFactory, kafkatopology.Name: kafkaFactory,
}

// Openers returns, for each manifest, the functions that open its consumer and publisher. It checks the connection
// settings of each broker. It connects to nothing.
func Openers(ctx context.Context, all opsbrokers.Brokers, manifests []redeliver.Manifest,
) (out []sidecar.Broker, err error) {
	type location struct{ broker, vhost, url, domain string }
	factories := map[location]brokerFactory{}
	for _, m := range manifests {
		contract := topology.ManifestOf(m)
		open, ok := openers[contract.Broker]
		if !ok {
			return nil, fmt.Errorf("this version of redeliver cannot consume from broker %q: upgrade redeliver", contract.Broker)
		}
		key := location{contract.Broker, contract.VHost, contract.WorkQueue.URL, natstopology.DomainOf(contract)}
		if factories[key] == nil {
			if factories[key], err = open(ctx, all[contract.Broker], m); err != nil {
				return nil, err
			}
		}
		out = append(out, factories[key](m))
	}
	return out, nil
}

func rabbitMQFactory(ctx context.Context, b opsbrokers.Broker, m redeliver.Manifest) (brokerFactory, error) {
	settings, err := b.(*rmqops.Broker).AMQPConfig(ctx, m.VHost())
	if err != nil {
		return nil, err
	}
	cfg := rabbitmq.Config{URL: settings.URL, Addresses: settings.Addresses, TLS: settings.TLS}
	if settings.Credentials != nil {
		if _, err := settings.Credentials(ctx); err != nil {
			return nil, err
		}
		cfg.Credentials = func(ctx context.Context) (rabbitmq.Credentials, error) {
			c, err := settings.Credentials(ctx)
			return rabbitmq.Credentials(c), err
		}
	}
	return func(m redeliver.Manifest) sidecar.Broker {
		cfg := cfg
		cfg.Manifest = m
		open := func(ctx context.Context, c redeliver.Config, h redeliver.Handler) (sidecar.Consumer, error) {
			cfg.Consumer, cfg.Handler = c, h
			return rabbitmq.Open(ctx, cfg)
		}
		return sidecar.Broker{
			Open: open, Login: loginRabbitMQ(topology.ManifestOf(m), settings),
			Publisher: bindConfig(rabbitmq.OpenPublisher, cfg),
		}
	}, nil
}

func sqsFactory(ctx context.Context, b opsbrokers.Broker, m redeliver.Manifest) (brokerFactory, error) {
	settings, access, err := b.(*sqsops.Broker).AWSConfig(ctx, topology.ManifestOf(m))
	cfg := sqs.Config{AWS: &settings, Region: access.Region, Endpoint: access.Endpoint}
	return func(m redeliver.Manifest) sidecar.Broker {
		cfg := cfg
		cfg.Manifest = m
		open := func(ctx context.Context, c redeliver.Config, h redeliver.Handler) (sidecar.Consumer, error) {
			cfg.Consumer, cfg.Handler = c, h
			return sqs.Open(ctx, cfg)
		}
		return sidecar.Broker{Open: open, Login: loginSQS(cfg), Publisher: bindConfig(sqs.OpenPublisher, cfg)}
	}, err
}

func natsFactory(_ context.Context, b opsbrokers.Broker, m redeliver.Manifest) (brokerFactory, error) {
	domain := natstopology.DomainOf(topology.ManifestOf(m))
	settings, err := b.(*natsops.Broker).Config(domain)
	if err == nil && settings.Domain != domain {
		err = fmt.Errorf("the JetStream domain is set to %q, but the manifest has %q, and a consumer follows its "+
			"manifest: remove --nats-domain and REDELIVER_NATS_DOMAIN", settings.Domain, domain)
	}
	return func(m redeliver.Manifest) sidecar.Broker {
		cfg := nats.Config{URL: settings.URL, TLS: settings.TLS, Options: settings.Options, Manifest: m}
		open := func(ctx context.Context, c redeliver.Config, h redeliver.Handler) (sidecar.Consumer, error) {
			cfg.Consumer, cfg.Handler = c, h
			return nats.Open(ctx, cfg)
		}
		return sidecar.Broker{
			Open: open, Login: loginNATS(topology.ManifestOf(m), settings), Publisher: bindConfig(nats.OpenPublisher, cfg),
		}
	}, err
}

func redisFactory(_ context.Context, b opsbrokers.Broker, _ redeliver.Manifest) (brokerFactory, error) {
	settings, err := b.(*redisops.Broker).Config()
	if err != nil {
		return nil, err
	}
	cfg := redis.Config{URL: settings.URL, TLS: settings.TLS}
	cfg.Credentials = redis.Credentials{
		Username: settings.Username, Password: settings.Password,
		SentinelUsername: settings.SentinelUsername, SentinelPassword: settings.SentinelPassword,
	}
	if settings.Credentials != nil {
		cfg.CredentialsFunc = func(ctx context.Context) (redis.Credentials, error) {
			c, err := settings.Credentials(ctx)
			return redis.Credentials(c), err
		}
	}
	return func(m redeliver.Manifest) sidecar.Broker {
		cfg := cfg
		cfg.Manifest = m
		open := func(ctx context.Context, c redeliver.Config, h redeliver.Handler) (sidecar.Consumer, error) {
			cfg.Consumer, cfg.Handler = c, h
			return redis.Open(ctx, cfg)
		}
		return sidecar.Broker{
			Open: open, Login: loginRedis(topology.ManifestOf(m), settings), Publisher: bindConfig(redis.OpenPublisher, cfg),
		}
	}, nil
}

func kafkaFactory(_ context.Context, b opsbrokers.Broker, _ redeliver.Manifest) (brokerFactory, error) {
	settings, err := b.(*kafkaops.Broker).Config()
	login := kafka.SASL{
		Mechanism: settings.Mechanism, Username: settings.Username, Password: settings.Password, Token: settings.Token,
		AWS: settings.AWS, Credentials: settings.Credentials, Extensions: settings.Extensions,
	}
	return func(m redeliver.Manifest) sidecar.Broker {
		cfg := kafka.Config{Brokers: settings.Brokers, TLS: settings.TLS, SASL: login, Options: settings.Options, Manifest: m}
		open := func(ctx context.Context, c redeliver.Config, h redeliver.Handler) (sidecar.Consumer, error) {
			cfg.Consumer, cfg.Handler = c, h
			return kafka.Open(ctx, cfg)
		}
		return sidecar.Broker{
			Open: open, Login: loginKafka(topology.ManifestOf(m), settings), Publisher: bindConfig(kafka.OpenPublisher, cfg),
		}
	}, err
}

// bindConfig binds a configuration to the function that opens it.
func bindConfig[C, T any](open func(context.Context, C) (T, error), cfg C) func(context.Context) (T, error) {
	return func(ctx context.Context) (T, error) { return open(ctx, cfg) }
}
