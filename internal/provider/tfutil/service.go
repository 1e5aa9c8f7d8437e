package tfutil

import (
	"cmp"
	"context"

	"github.com/hashicorp/terraform-plugin-framework/action"
	"github.com/hashicorp/terraform-plugin-framework/datasource"
	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/list"
	"github.com/hashicorp/terraform-plugin-framework/provider/schema"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/types"
)

// Service is one broker's part of the provider: its settings, resources, data sources and actions.
type Service struct {
	// Name and Schema describe the provider attribute that configures the broker.
	Name   string
	Schema func() schema.Attribute
	// Configure reads the attribute and returns the runtime, which the broker's resources get with [RuntimeOf].
	Configure func(context.Context, types.Object, Setup) (runtime any, diags diag.Diagnostics)

	Resources     []func() resource.Resource
	DataSources   []func() datasource.DataSource
	ListResources []func() list.ListResource
	Actions       []func() action.Action
}

// Setup has the provider-wide settings that every broker's Configure receives.
type Setup struct {
	Version                   string
	Convention, ConsumerGroup types.String
	// Strict makes hazards that are not acknowledged fail a plan.
	Strict bool
	// IsDestroy reports whether Terraform runs a destroy, which starts with an ordinary plan that it never applies.
	IsDestroy func(context.Context) bool
	// Waiter sees the requests for all brokers. It may be nil.
	Waiter *Waiter
	// Getenv reads the environment variables that provide defaults for the provider's attributes.
	Getenv func(string) string
}

// NewRun returns the run of one broker with these settings.
func (s Setup) NewRun() *Run {
	run := NewRun(s.Convention, s.ConsumerGroup)
	run.isStrict = s.Strict
	run.waiter = cmp.Or(s.Waiter, run.waiter)
	return run
}
