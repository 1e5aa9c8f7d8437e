package opsbrokers

import (
	"context"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/awslogin"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops/importconfig"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops/kafkaops"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops/natsops"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops/redisops"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops/sqsops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/audit"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

// Kinds are the brokers that a flag selects. RabbitMQ is the default, and is not listed: the command sets it up itself,
// because that may prompt the user.
var Kinds = []Kind{
	{
		Name: sqstopology.Name, Place: "an Amazon SQS region", ScopeFlag: "region", FindsCredentials: true,
		Variable: "AWS_ENDPOINT_URL_SQS",
		Flags: []Flag{
			{"region", "AWS region (default: from the manifest, the queue's URL or ARN, or the AWS configuration); the AWS SDK finds the credentials"},
			{"profile", "AWS profile (or AWS_PROFILE)"},
			{"endpoint", "Amazon SQS endpoint URL, for an emulator or a VPC endpoint (or AWS_ENDPOINT_URL_SQS)"},
		},
		New: func(s Settings) Broker {
			return sqsops.New(sqsops.Access{
				Region: s.Flag("region"), Profile: s.Flag("profile"), Endpoint: s.Flag("endpoint"),
				Prefix: s.Prefix, Version: s.Version, MFA: s.MFA,
			})
		},
		AuditRules: sqstopology.AuditRules(), ImportConfig: importerFor(sqsops.WriteConfig), Locate: sqsops.Locate,
	},
	{
		Name: natstopology.Name, Place: "a NATS account", RoutesByKey: true, Variable: "REDELIVER_NATS_URL",
		Flags: []Flag{
			{"nats-url", "NATS servers, such as nats://host:4222 (or REDELIVER_NATS_URL)"},
			{"nats-domain", "JetStream domain (default: from the manifest, or REDELIVER_NATS_DOMAIN)"},
		},
		New: func(s Settings) Broker {
			return natsops.New(natsops.Access{
				URL: s.Flag("nats-url"), Domain: s.Flag("nats-domain"), Prefix: s.Prefix, StatusOnly: s.StatusOnly, Login: s.Login,
			})
		},
		AuditRules: natstopology.AuditRules(), ImportConfig: importerFor(natsops.WriteConfig),
	},
	{
		Name: redistopology.Name, Place: "a Redis database", Variable: "REDELIVER_REDIS_URL",
		Flags: []Flag{
			{"redis-url", "Redis server, such as redis://host:6379/0 or redis+sentinel://a,b/master (or REDELIVER_REDIS_URL)"},
		},
		New: func(s Settings) Broker {
			return redisops.New(redisops.Access{URL: s.Flag("redis-url"), Prefix: s.Prefix, Login: s.Login})
		},
		AuditRules: redistopology.AuditRules(), ImportConfig: importerFor(redisops.WriteConfig),
	},
	{
		Name: kafkatopology.Name, Place: "a Kafka cluster", Variable: "REDELIVER_KAFKA_BROKERS",
		Flags: []Flag{
			{"kafka-brokers", "Kafka bootstrap servers, such as host:9092,other:9092 (or REDELIVER_KAFKA_BROKERS)"},
		},
		New: func(s Settings) Broker {
			return kafkaops.New(kafkaops.Access{
				Brokers: s.Flag("kafka-brokers"), Prefix: s.Prefix, Login: s.Login, MFA: s.MFA,
			})
		},
		AuditRules: kafkatopology.AuditRules(), ImportConfig: importerFor(kafkaops.WriteConfig),
	},
}

// Kind describes one type of broker to the command.
type Kind struct {
	// Name is the broker's name in manifests, and the flag that selects it.
	Name string
	// Place describes the flag's target in help texts, such as "a Kafka cluster".
	Place string
	// Flags are the connection flags. If a queue or topic is looked up by name, setting the first flag also selects
	// this broker.
	Flags []Flag
	// Variable has the broker's address. It selects the broker if no other broker is configured.
	Variable string
	// ScopeFlag is the flag whose value is the scope of an [ops.Place], such as the region, if the broker has scopes.
	ScopeFlag string
	// RoutesByKey says that a routing key alone, such as a NATS subject, selects where a message is published.
	RoutesByKey bool
	// FindsCredentials says that the broker's client finds its credentials and certificates without [Settings.Login].
	FindsCredentials bool
	// New must not connect, or read the environment.
	New          func(Settings) Broker
	AuditRules   []topology.Rule
	ImportConfig Importer
	// Locate, if set, parses a queue address that is specific to this broker, such as an ARN.
	Locate func(string) (ops.Name, bool)
}

// Flag is a command-line flag whose value is text.
type Flag struct{ Name, Usage string }

// Settings are the values from the command line.
type Settings struct {
	// Flag returns the value of one of a kind's flags.
	Flag func(name string) string
	// Login has the flags for credentials and TLS, which all brokers share.
	Login ops.Login
	// Prefix limits discovery, audit and import to the names that start with it. Version is the version of redeliver.
	Prefix, Version string
	// StatusOnly says that the command needs only counts and settings.
	StatusOnly bool
	// MFA asks for the code of an AWS profile. It is nil without a terminal.
	MFA *awslogin.MFA
}

// Importer writes the Terraform configuration of a broker. The Broker must come from the New function of the same
// [Kind].
type Importer func(context.Context, Broker, importconfig.Options) (*importconfig.File, error)

func importerFor[B Broker](write func(context.Context, B, importconfig.Options) (*importconfig.File, error)) Importer {
	return func(ctx context.Context, b Broker, o importconfig.Options) (*importconfig.File, error) {
		return write(ctx, b.(B), o)
	}
}

// KindOf returns the table's entry for a broker; the zero value if it has none.
func KindOf(name string) Kind {
	if index := slices.IndexFunc(Kinds, func(k Kind) bool { return k.Name == name }); index >= 0 {
		return Kinds[index]
	}
	return Kind{}
}

// AuditRules lists the audit rules of all brokers.
func AuditRules() []topology.Rule {
	rules := slices.Clone(audit.Rules())
	for _, k := range Kinds {
		rules = append(rules, k.AuditRules...)
	}
	return rules
}

// Locate parses a queue address whose format identifies the broker, such as an ARN.
func Locate(text string) (ops.Name, bool) {
	for _, k := range Kinds {
		if k.Locate == nil {
			continue
		}
		if name, ok := k.Locate(text); ok {
			return name, true
		}
	}
	return ops.Name{}, false
}
