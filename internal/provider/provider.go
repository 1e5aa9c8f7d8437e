package provider

import (
	"context"
	"os"

	"github.com/hashicorp/terraform-plugin-framework/action"
	"github.com/hashicorp/terraform-plugin-framework/datasource"
	"github.com/hashicorp/terraform-plugin-framework/function"
	"github.com/hashicorp/terraform-plugin-framework/list"
	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/provider"
	"github.com/hashicorp/terraform-plugin-framework/provider/schema"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/kafkaprovider"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/natsprovider"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/redisprovider"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/rmqprovider"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/sqsprovider"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Address is the provider's source address in the Terraform registry.
const Address = "registry.terraform.io/redeliver/redeliver"

var (
	_ provider.Provider              = (*redeliverProvider)(nil)
	_ provider.ProviderWithFunctions = (*redeliverProvider)(nil)

	_ provider.ProviderWithListResources = (*redeliverProvider)(nil)
	_ provider.ProviderWithActions       = (*redeliverProvider)(nil)
)

// New returns the provider's constructor for a release of the given version.
func New(version string) func() provider.Provider {
	return func() provider.Provider { return NewWithEnv(version, os.Getenv) }
}

// NewWithEnv returns a provider that reads its environment variables with getenv.
func NewWithEnv(version string, getenv func(string) string) provider.Provider {
	return &redeliverProvider{version: version, getenv: getenv}
}

type redeliverProvider struct {
	version string
	// getenv reads the environment variables that provide defaults for the provider's attributes.
	getenv func(string) string
	waiter tfutil.Waiter
}

// services returns one entry for each supported broker. Register a new broker here.
func services() []tfutil.Service {
	return []tfutil.Service{
		rmqprovider.Service(), sqsprovider.Service(), natsprovider.Service(), redisprovider.Service(),
		kafkaprovider.Service(),
	}
}

func (p *redeliverProvider) Metadata(_ context.Context, _ provider.MetadataRequest, resp *provider.MetadataResponse) {
	resp.TypeName = tfutil.TypeName
	resp.Version = p.version
}

func (p *redeliverProvider) Schema(_ context.Context, _ provider.SchemaRequest, resp *provider.SchemaResponse) {
	resp.Schema = schema.Schema{
		MarkdownDescription: "Manages retry topology on RabbitMQ, Amazon SQS, NATS JetStream, Redis Streams and " +
			"Apache Kafka: topics, hold-queue ladders, dead-letter queues and parked queues. " +
			"The provider computes names and arguments from the configuration, and plans show drift in every argument.",
		Attributes: map[string]schema.Attribute{
			"convention": schema.StringAttribute{
				Optional: true,
				MarkdownDescription: "The default naming and argument scheme for resources: `redeliver` (the default), `shove`, `acemq`, " +
					"`rabbitkit` or `queuey`. The last four match the libraries of those names, so you can import their topology without renaming a queue.",
				Validators: tfutil.OneOf(topology.ConventionsAndCustom()),
			},
			"strict": schema.BoolAttribute{
				Optional: true,
				MarkdownDescription: "Fail a plan on a hazard, such as a policy that expires dead letters, unless " +
					"`acknowledge_warnings` lists it. It does not block a destroy. Defaults to `" + strictVariable +
					"`, or `false`.",
			},
			"consumer_group": schema.StringAttribute{
				Optional: true,
				MarkdownDescription: "The default consumer group for resources. It applies only under the `shove` " +
					"convention, on RabbitMQ, Amazon SQS and Apache Kafka.",
			},
		},
	}
	for _, service := range services() {
		resp.Schema.Attributes[service.Name] = foreignKeysByService[service.Name].declare(service.Schema())
	}
}

func (p *redeliverProvider) Configure(ctx context.Context, req provider.ConfigureRequest, resp *provider.ConfigureResponse) {
	setup := tfutil.Setup{Version: p.version, Getenv: p.getenv, IsDestroy: p.runsDestroy, Waiter: &p.waiter}
	resp.Diagnostics.Append(req.Config.GetAttribute(ctx, path.Root("convention"), &setup.Convention)...)
	resp.Diagnostics.Append(req.Config.GetAttribute(ctx, path.Root("consumer_group"), &setup.ConsumerGroup)...)

	var strict types.Bool
	resp.Diagnostics.Append(req.Config.GetAttribute(ctx, path.Root("strict"), &strict)...)
	setup.Strict = p.isStrict(ctx, strict, &resp.Diagnostics)

	var runtimes []any
	for _, service := range services() {
		var attribute types.Object
		resp.Diagnostics.Append(req.Config.GetAttribute(ctx, path.Root(service.Name), &attribute)...)
		attribute = foreignKeysByService[service.Name].remove(ctx, service.Name, attribute, &resp.Diagnostics)

		rt, diags := service.Configure(ctx, attribute, setup)
		resp.Diagnostics.Append(diags...)
		runtimes = append(runtimes, rt)
	}
	if resp.Diagnostics.HasError() {
		return
	}
	resp.ResourceData, resp.DataSourceData, resp.ListResourceData, resp.ActionData = runtimes, runtimes, runtimes, runtimes
}

func (p *redeliverProvider) Resources(context.Context) []func() resource.Resource {
	return collectFromServices(func(s tfutil.Service) []func() resource.Resource { return s.Resources })
}

func (p *redeliverProvider) DataSources(context.Context) []func() datasource.DataSource {
	return collectFromServices(func(s tfutil.Service) []func() datasource.DataSource { return s.DataSources })
}

func (p *redeliverProvider) ListResources(context.Context) []func() list.ListResource {
	return collectFromServices(func(s tfutil.Service) []func() list.ListResource { return s.ListResources })
}

func (p *redeliverProvider) Actions(context.Context) []func() action.Action {
	return collectFromServices(func(s tfutil.Service) []func() action.Action { return s.Actions })
}

// collectFromServices concatenates the slices that field returns for each service.
func collectFromServices[T any](field func(tfutil.Service) []T) (all []T) {
	for _, service := range services() {
		all = append(all, field(service)...)
	}
	return all
}

func (p *redeliverProvider) Functions(context.Context) (functions []func() function.Function) {
	for _, f := range []providerFunction{
		buildNamesFunction, buildScheduleFunction, buildPermissionsFunction, renderGraphFunction,
		buildIAMPolicyFunction, buildACLsFunction, policyDigestFunction, combinePermissionsFunction,
	} {
		functions = append(functions, func() function.Function { return f })
	}
	return functions
}
