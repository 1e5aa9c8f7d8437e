// Package kafkaprovider is the provider's resources for Apache Kafka. Each is a list of Kafka topics, so one driver serves all.
package kafkaprovider

import (
	"context"
	"strings"
	"sync"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/provider/schema"
	"github.com/hashicorp/terraform-plugin-framework/types"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/lifecycle"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
)

// Service is Apache Kafka's part of the provider.
func Service() tfutil.Service {
	return tfutil.Service{
		Name: kafkatopology.Name, Schema: configSchema, Configure: configure,
		Resources: lifecycle.Resources[*kgo.Client](topicKind(), ladderKind(),
			failureKind(topology.RoleDeadLetter, "dead_letter_queue"), failureKind(topology.RoleParked, "parked_queue")),
	}
}

func configSchema() schema.Attribute {
	attributes := lifecycle.ConnectionAttributes(kafkaadmin.EnvName, []lifecycle.Setting{
		{Name: "brokers", Description: "The bootstrap servers, separated by commas, such as `localhost:9092` or " +
			"`SASL_SSL://kafka:9093`."},
		{Name: "sasl_mechanism", Description: "One of `" + strings.Join(kafkaapi.Mechanisms(), "`, `") + "`. `" + kafkaapi.MSKIAM +
			"` takes the AWS SDK's credentials, and is untested."},
		{Name: "token", Secret: true, Description: "The token for `" + kafkaapi.OAuthBearer + "`."},
		lifecycle.FileSetting("token"),
		{Name: "sasl_extensions", Description: "The SASL extensions for `" + kafkaapi.OAuthBearer + "`, separated by " +
			"commas, such as `logicalCluster=lkc-abc123,identityPoolId=pool-xyz` for Confluent Cloud."},
	}...)
	attributes["tls"] = schema.BoolAttribute{
		Optional: true,
		MarkdownDescription: "Connects with TLS. Defaults to `" + kafkaadmin.EnvName("tls") + "`, or else to whether a " +
			"certificate is set or an address has `SSL://`.",
	}
	return schema.SingleNestedAttribute{
		Optional: true, Attributes: attributes,
		MarkdownDescription: "The connection to Apache Kafka. A configuration without Kafka resources does not need it " +
			"and never contacts Kafka.",
	}
}

// runtime implements [lifecycle.Driver], and holds the state that the Kafka resources share during one run, that is,
// one Terraform plan or apply.
type runtime struct {
	*lifecycle.Run
	settings kafkaadmin.Settings

	dialMu sync.Mutex
	client *kgo.Client

	mu sync.Mutex
	// refreshedTopics has the Kafka topics that this run has refreshed, by name.
	refreshedTopics map[string]kafkatopology.Topic
	// configsByTopic has the configs of the Kafka topics that this run plans, by name.
	configsByTopic map[string]map[string]string
}

func configure(_ context.Context, object types.Object, setup tfutil.Setup) (any, diag.Diagnostics) {
	wording := lifecycle.Terms{
		Broker: "Kafka", Store: "topic", Uses: "dead_letter_queue or parked_queue, or in hold_queues",
	}
	rt := &runtime{
		Run:             lifecycle.NewRun(wording, object, setup),
		settings:        kafkaadmin.Settings{Given: lifecycle.ConfiguredSettings(object), Getenv: setup.Getenv},
		configsByTopic:  map[string]map[string]string{},
		refreshedTopics: map[string]kafkatopology.Topic{},
	}
	return lifecycle.Runtime[model, *kgo.Client]{Run: rt.Run, Driver: rt}, nil
}
