// Package natsprovider has the provider's resources for NATS JetStream. Each is a stream and a durable consumer, so all
// share one lifecycle.
package natsprovider

import (
	"context"
	"sync"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/provider/schema"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/lifecycle"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
)

// Service is NATS JetStream's part of the provider.
func Service() tfutil.Service {
	return tfutil.Service{
		Name: natstopology.Name, Schema: configSchema, Configure: configure,
		Resources: lifecycle.Resources[*natsapi.Conn](topicKind,
			failureKind(topology.RoleDeadLetter, "dead_letter_queue"), failureKind(topology.RoleParked, "parked_queue")),
	}
}

func configSchema() schema.Attribute {
	attributes := lifecycle.ConnectionAttributes(natsadmin.EnvName, []lifecycle.Setting{
		{Name: "url", Secret: true, Description: "The servers, separated by commas, such as `nats://localhost:4222` or `tls://nats.example.com`. It may contain credentials."},
		{Name: "domain", Description: "The JetStream domain, if it is not that of the server in `url`. " +
			"Manifests name it, so applications and the command follow."},
		{Name: "token", Secret: true, Description: "The authentication token."},
		{Name: "credentials", Secret: true, Description: "A user's `.creds` file, as its content or its path."},
		{Name: "nkey_seed", Secret: true, Description: "A user's NKey seed, which starts with `SU`."},
		lifecycle.FileSetting("token"), lifecycle.FileSetting("nkey_seed"),
	}...)
	attributes["tls_first"] = schema.BoolAttribute{
		Optional:            true,
		MarkdownDescription: "Starts with the TLS handshake, for a server that has `handshake_first`. Defaults to `" + natsadmin.EnvName("tls_first") + "`, or else `false`.",
	}
	return schema.SingleNestedAttribute{
		Optional: true, Attributes: attributes,
		MarkdownDescription: "The connection to NATS. Set at most one of `username`, `token`, `credentials` and `nkey_seed`. " +
			"A configuration without NATS resources does not need it and never contacts NATS.",
	}
}

// runtime implements [lifecycle.Driver], and holds the state that the NATS resources of one run (a Terraform plan or
// apply) share. The first resource that needs the server connects.
type runtime struct {
	*lifecycle.Run
	seen     seenObjects
	settings natsadmin.Settings
	// isDomainUnknown is true if the JetStream domain depends on a resource that is not applied yet.
	isDomainUnknown bool

	dialMu sync.Mutex
	conn   *natsapi.Conn

	mu sync.Mutex
	// plannedSettings has the settings of the streams that this run plans, by name.
	plannedSettings map[string]topology.JetStreamSettings
	budget          natsadmin.Budget
}

func configure(_ context.Context, object types.Object, setup tfutil.Setup) (any, diag.Diagnostics) {
	rt := &runtime{
		Run:             lifecycle.NewRun(lifecycle.StreamTerms("NATS"), object, setup),
		settings:        natsadmin.Settings{Given: lifecycle.ConfiguredSettings(object), Getenv: setup.Getenv},
		isDomainUnknown: object.IsUnknown() || !object.IsNull() && object.Attributes()["domain"].IsUnknown(),
		plannedSettings: map[string]topology.JetStreamSettings{},
	}
	return lifecycle.Runtime[model, *natsapi.Conn]{Run: rt.Run, Driver: rt}, nil
}

// jetStreamDomain returns the JetStream domain. If it is unknown, the result is the domain in the state's manifest, if
// any.
func (rt *runtime) jetStreamDomain(manifest types.String) types.String {
	if !rt.isDomainUnknown {
		return types.StringValue(rt.settings.Text("domain"))
	}
	if m, err := (topology.Brokers{natstopology.Broker}).Decode([]byte(manifest.ValueString())); err == nil {
		return types.StringValue(natstopology.DomainOf(m))
	}
	return types.StringUnknown()
}
