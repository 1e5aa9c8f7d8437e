// Package sidecarbrokers opens the library's consumers and publishers with the connection settings of the command.
package sidecarbrokers

import (
	"context"
	"fmt"
	"net/url"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops/kafkaops"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops/natsops"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops/opsbrokers"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops/redisops"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops/rmqops"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops/sqsops"
	"github.com/redeliver/terraform-provider-redeliver/internal/sidecar"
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
type opener func(context.Context, opsbrokers.Broker, redeliver.Manifest) (forTopic, error)

// forTopic applies those settings to a topic. Topics share connections only if they have the very same settings.
type forTopic func(redeliver.Manifest) sidecar.Broker

var openers = map[string]opener{
	rmqtopology.Name: onRabbitMQ, sqstopology.Name: onSQS, natstopology.Name: onNATS, redistopology.Name: onRedis,
	kafkatopology.Name: onKafka,
}

// Openers checks the connection settings of each manifest's broker. It connects to nothing.
func Openers(ctx context.Context, all opsbrokers.Brokers, manifests []redeliver.Manifest,
) (out []sidecar.Broker, err error) {
	type location struct{ broker, vhost, url, domain string }
	places := map[location]forTopic{}
	for _, m := range manifests {
		doc := m.Contract()
		open, known := openers[doc.Broker]
		if !known {
			return nil, fmt.Errorf("this version of redeliver cannot consume from broker %q: upgrade redeliver", doc.Broker)
		}
		place := location{doc.Broker, doc.VHost, doc.WorkQueue.URL, natstopology.DomainOf(doc)}
		if places[place] == nil {
			if places[place], err = open(ctx, all[doc.Broker], m); err != nil {
				return nil, err
			}
		}
		out = append(out, places[place](m))
	}
	return out, nil
}

// tokenReread is how long an access token is used at most before its file is read again.
const tokenReread = time.Minute

func onRabbitMQ(ctx context.Context, b opsbrokers.Broker, m redeliver.Manifest) (forTopic, error) {
	to, err := b.(*rmqops.Broker).AMQPConfig(ctx, m.VHost())
	if err != nil {
		return nil, err
	}
	cfg := rabbitmq.Config{URL: to.URL, Addresses: to.Addresses, TLS: to.TLS}
	var login amqp091.Authentication
	if to.SASL != nil {
		if login, err = to.SASL(); err != nil {
			return nil, err
		}
	}
	switch first := login.(type) {
	case *amqp091.ExternalAuth:
		u, _ := url.Parse(to.URL) // AMQPConfig has checked it
		query := u.Query()
		query.Set("auth_mechanism", "external")
		u.RawQuery = query.Encode()
		cfg.URL = u.String()
	case *amqp091.PlainAuth:
		u, _ := url.Parse(to.URL)
		u.User = url.User(first.Username) // errors name the URL's user
		cfg.URL = u.String()
		cfg.Credentials = func(context.Context) (rabbitmq.Credentials, error) {
			login, err := to.SASL()
			if err != nil {
				return rabbitmq.Credentials{}, err
			}
			plain := login.(*amqp091.PlainAuth)
			c := rabbitmq.Credentials{User: plain.Username, Password: plain.Password}
			if c.User == "" {
				c.Expires = time.Now().Add(tokenReread)
			}
			return c, nil
		}
	}
	return func(m redeliver.Manifest) sidecar.Broker {
		cfg := cfg
		cfg.Manifest = m
		open := func(ctx context.Context, c redeliver.Config, h redeliver.Handler) (sidecar.Consumer, error) {
			cfg.Consumer, cfg.Handler = c, h
			return rabbitmq.Open(ctx, cfg)
		}
		return sidecar.Broker{Open: open, Login: loginRabbitMQ(cfg), Publisher: with(rabbitmq.OpenPublisher, cfg)}
	}, nil
}

func onSQS(ctx context.Context, b opsbrokers.Broker, m redeliver.Manifest) (forTopic, error) {
	settings, access, err := b.(*sqsops.Broker).AWSConfig(ctx, m.Contract())
	cfg := sqs.Config{AWS: &settings, Region: access.Region, Endpoint: access.Endpoint}
	return func(m redeliver.Manifest) sidecar.Broker {
		cfg := cfg
		cfg.Manifest = m
		open := func(ctx context.Context, c redeliver.Config, h redeliver.Handler) (sidecar.Consumer, error) {
			cfg.Consumer, cfg.Handler = c, h
			return sqs.Open(ctx, cfg)
		}
		return sidecar.Broker{Open: open, Login: loginSQS(cfg), Publisher: with(sqs.OpenPublisher, cfg)}
	}, err
}

func onNATS(_ context.Context, b opsbrokers.Broker, m redeliver.Manifest) (forTopic, error) {
	domain := natstopology.DomainOf(m.Contract())
	to, err := b.(*natsops.Broker).Config(domain)
	if err == nil && to.Domain != domain {
		err = fmt.Errorf("the JetStream domain is set to %q, but the manifest has %q, and a consumer follows its "+
			"manifest: remove --nats-domain and REDELIVER_NATS_DOMAIN", to.Domain, domain)
	}
	return func(m redeliver.Manifest) sidecar.Broker {
		cfg := nats.Config{URL: to.URL, TLS: to.TLS, Options: to.Options, Manifest: m}
		open := func(ctx context.Context, c redeliver.Config, h redeliver.Handler) (sidecar.Consumer, error) {
			cfg.Consumer, cfg.Handler = c, h
			return nats.Open(ctx, cfg)
		}
		return sidecar.Broker{Open: open, Login: loginNATS(m.Contract(), to), Publisher: with(nats.OpenPublisher, cfg)}
	}, err
}

func onRedis(_ context.Context, b opsbrokers.Broker, _ redeliver.Manifest) (forTopic, error) {
	to, err := b.(*redisops.Broker).Config()
	if err != nil {
		return nil, err
	}
	cfg := redis.Config{URL: to.URL, TLS: to.TLS}
	cfg.Credentials = redis.Credentials{
		Username: to.Username, Password: to.Password,
		SentinelUsername: to.SentinelUsername, SentinelPassword: to.SentinelPassword,
	}
	return func(m redeliver.Manifest) sidecar.Broker {
		cfg := cfg
		cfg.Manifest = m
		open := func(ctx context.Context, c redeliver.Config, h redeliver.Handler) (sidecar.Consumer, error) {
			cfg.Consumer, cfg.Handler = c, h
			return redis.Open(ctx, cfg)
		}
		return sidecar.Broker{Open: open, Login: loginRedis(m.Contract(), to), Publisher: with(redis.OpenPublisher, cfg)}
	}, nil
}

func onKafka(_ context.Context, b opsbrokers.Broker, _ redeliver.Manifest) (forTopic, error) {
	to, err := b.(*kafkaops.Broker).Config()
	login := kafka.SASL{
		Mechanism: to.Mechanism, Username: to.Username, Password: to.Password, Token: to.Token, AWS: to.AWS,
	}
	return func(m redeliver.Manifest) sidecar.Broker {
		cfg := kafka.Config{Brokers: to.Brokers, TLS: to.TLS, SASL: login, Options: to.Options, Manifest: m}
		open := func(ctx context.Context, c redeliver.Config, h redeliver.Handler) (sidecar.Consumer, error) {
			cfg.Consumer, cfg.Handler = c, h
			return kafka.Open(ctx, cfg)
		}
		return sidecar.Broker{Open: open, Login: loginKafka(m.Contract(), to), Publisher: with(kafka.OpenPublisher, cfg)}
	}, err
}

// with binds a configuration to the function that opens it.
func with[C, T any](open func(context.Context, C) (T, error), cfg C) func(context.Context) (T, error) {
	return func(ctx context.Context) (T, error) { return open(ctx, cfg) }
}
