package provider

import (
	"cmp"
	"context"
	"fmt"
	"os"
	runtimedebug "runtime/debug"
	"sync/atomic"
	"time"

	"github.com/hashicorp/terraform-plugin-framework/provider"
	"github.com/hashicorp/terraform-plugin-framework/providerserver"
	"github.com/hashicorp/terraform-plugin-go/tfprotov6"
	"github.com/hashicorp/terraform-plugin-go/tfprotov6/tf6server"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
)

// gcPercent trades memory for time. The plugin framework allocates much for each request and keeps little, so collecting
// at Go's default rate takes a quarter of a plan's CPU time.
const gcPercent = 300

// Serve serves the provider to Terraform until Terraform ends it. With debug it waits for a debugger, and prints how Terraform
// attaches to this process.
func Serve(version string, debug bool) error {
	if err := QuietLogs(); err != nil {
		return err
	}
	if os.Getenv("GOGC") == "" {
		runtimedebug.SetGCPercent(gcPercent)
	}
	inner, err := NewServer(version)
	if err != nil {
		return err
	}
	var options []tf6server.ServeOpt
	if debug {
		options = append(options, tf6server.WithManagedDebug())
	}
	return tf6server.Serve(Address, func() tfprotov6.ProviderServer { return inner }, options...)
}

// QuietLogs turns off the provider's logs unless the user has enabled them. By default a provider sends its SDK's
// whole trace to Terraform, which discards it. That takes a quarter of a plan's CPU time.
func QuietLogs() error {
	for _, name := range []string{"TF_LOG", "TF_LOG_PROVIDER"} {
		if os.Getenv(name) != "" {
			return nil
		}
	}
	names := []string{"TF_LOG_SDK", "TF_LOG_PROVIDER_REDELIVER"}
	if os.Getenv("TF_LOG_SDK") == "" {
		// Turn off each subsystem too. Without a level of its own, it builds every log entry and then drops it.
		names = append(names, "TF_LOG_SDK_FRAMEWORK", "TF_LOG_SDK_PROTO")
	}
	for _, name := range names {
		if os.Getenv(name) != "" {
			continue
		}
		if err := os.Setenv(name, "OFF"); err != nil {
			return fmt.Errorf("disabling the log: %w", err)
		}
	}
	return nil
}

// NewServer returns the provider's plugin protocol server.
func NewServer(version string) (tfprotov6.ProviderServer, error) {
	return NewServerOf(New(version)())
}

// NewServerOf returns the plugin protocol server for p.
func NewServerOf(p provider.Provider) (tfprotov6.ProviderServer, error) {
	inner, ok := providerserver.NewProtocol6(p)().(frameworkServer)
	if !ok {
		return nil, fmt.Errorf("the plugin framework does not support lists or actions: this provider was built with an incompatible version of it")
	}

	waiter := &tfutil.Waiter{}
	if own, isOwn := p.(*redeliverProvider); isOwn {
		waiter = &own.waiter
	}
	return server{inner, waiter}, nil
}

// frameworkServer combines the interfaces that the plugin framework's server implements.
type frameworkServer interface {
	tfprotov6.ProviderServer
	tfprotov6.ListResourceServer
	tfprotov6.ActionServer
}

// server wraps the framework's server to limit a memory leak. terraform-plugin-framework 1.19.0 stores the cancel
// function of every request until the process ends. That retains the request's context, with 10 to 20 KB of loggers
// and connection state, and a plan of 4,000 resources makes 16,000 requests.
//
// It also tells the waiter which of a plan's requests are in progress, and lets it fail a strict plan.
type server struct {
	frameworkServer
	waiter *tfutil.Waiter
}

// The methods below wrap the requests that Terraform makes for every resource.

func (s server) ValidateResourceConfig(ctx context.Context, req *tfprotov6.ValidateResourceConfigRequest) (*tfprotov6.ValidateResourceConfigResponse, error) {
	return callAndRelease(ctx, req, s.frameworkServer.ValidateResourceConfig)
}

func (s server) UpgradeResourceState(ctx context.Context, req *tfprotov6.UpgradeResourceStateRequest) (*tfprotov6.UpgradeResourceStateResponse, error) {
	ctx, done := s.waiter.Request(ctx, req.TypeName, nil)
	defer done()
	return callAndRelease(ctx, req, s.frameworkServer.UpgradeResourceState)
}

func (s server) UpgradeResourceIdentity(ctx context.Context, req *tfprotov6.UpgradeResourceIdentityRequest) (*tfprotov6.UpgradeResourceIdentityResponse, error) {
	return callAndRelease(ctx, req, s.frameworkServer.UpgradeResourceIdentity)
}

func (s server) ReadResource(ctx context.Context, req *tfprotov6.ReadResourceRequest) (*tfprotov6.ReadResourceResponse, error) {
	ctx, done := s.waiter.Request(ctx, req.TypeName, nil)
	defer done()
	return callAndRelease(ctx, req, s.frameworkServer.ReadResource)
}

func (s server) PlanResourceChange(ctx context.Context, req *tfprotov6.PlanResourceChangeRequest) (*tfprotov6.PlanResourceChangeResponse, error) {
	ctx, done := s.waiter.Request(ctx, req.TypeName, cmp.Or(req.Config, &tfprotov6.DynamicValue{}).MsgPack)
	defer done()

	resp, err := callAndRelease(ctx, req, s.frameworkServer.PlanResourceChange)
	if err == nil {
		resp.Diagnostics = s.waiter.FailForHazards(ctx, resp.Diagnostics)
	}
	return resp, err
}

func (s server) ApplyResourceChange(ctx context.Context, req *tfprotov6.ApplyResourceChangeRequest) (*tfprotov6.ApplyResourceChangeResponse, error) {
	return callAndRelease(ctx, req, s.frameworkServer.ApplyResourceChange)
}

func (s server) ImportResourceState(ctx context.Context, req *tfprotov6.ImportResourceStateRequest) (*tfprotov6.ImportResourceStateResponse, error) {
	ctx, done := s.waiter.Request(ctx, req.TypeName, nil)
	defer done()
	return callAndRelease(ctx, req, s.frameworkServer.ImportResourceState)
}

func (s server) ReadDataSource(ctx context.Context, req *tfprotov6.ReadDataSourceRequest) (*tfprotov6.ReadDataSourceResponse, error) {
	ctx, done := s.waiter.Request(ctx, req.TypeName, nil)
	defer done()
	return callAndRelease(ctx, req, s.frameworkServer.ReadDataSource)
}

func (s server) CallFunction(ctx context.Context, req *tfprotov6.CallFunctionRequest) (*tfprotov6.CallFunctionResponse, error) {
	return callAndRelease(ctx, req, s.frameworkServer.CallFunction)
}

// callAndRelease calls handle with a wrapper around ctx. When handle returns, the wrapper drops its reference to ctx,
// so that ctx can be garbage collected.
func callAndRelease[Req, Resp any](
	ctx context.Context, req Req, handle func(context.Context, Req) (Resp, error),
) (Resp, error) {
	wrapper := &releasableContext{}
	wrapper.delegate.Store(&ctx)
	defer wrapper.delegate.Store(&cancelledContext)
	return handle(wrapper, req)
}

// releasableContext delegates to a request's context until it is released, and to cancelledContext after that.
type releasableContext struct {
	delegate atomic.Pointer[context.Context]
}

// cancelledContext is already cancelled and holds no values.
var cancelledContext = func() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return ctx
}()

func (c *releasableContext) current() context.Context    { return *c.delegate.Load() }
func (c *releasableContext) Deadline() (time.Time, bool) { return c.current().Deadline() }
func (c *releasableContext) Done() <-chan struct{}       { return c.current().Done() }
func (c *releasableContext) Err() error                  { return c.current().Err() }
func (c *releasableContext) Value(key any) any           { return c.current().Value(key) }
