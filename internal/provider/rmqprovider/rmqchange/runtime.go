package rmqchange

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/terraform-plugin-framework/diag"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/adopt"
)

// Runtime is what every resource of one run shares. It lives as long as the
// provider's process, which is one plan or one apply.
type Runtime struct {
	*tfutil.Run

	RabbitMQ struct {
		Client *rmqadmin.Client // nil where it is not configured, or not known yet
		// Unknown: some part of the configuration is only known after another resource was applied.
		Unknown bool
		// Unreachable is why no broker answered when the provider was configured; said is that a resource reported it.
		Unreachable error
		ReportOnce  sync.Once
	}

	// unchecked: that a plan could not ask the broker was said.
	unchecked sync.Once
	// readOnly is the same for a user who may not write.
	readOnly sync.Once
	// awaitedPolicies has the keys of the policies that [Runtime.managesPolicy] has waited for.
	awaitedPolicies sync.Map

	mu sync.Mutex
	// reportedCycles are those in which dead letters go that a plan said something about.
	reportedCycles map[string]bool
	// routing is where messages go, by vhost.
	routing map[string]*Routing
	// changes are the pending steps and their locks, by vhost.
	changes map[string]*vhostChanges
	// adoption reads a vhost for imports under the custom convention, by vhost.
	adoption map[string]func() (*adopt.VHost, error)
	// Claims are what this run plans to do to objects.
	Claims  *Claims
	Trials  Trials
	Deleted Deletions
	// KeepsAny: the plan keeps or creates an object, so it is not that of terraform destroy.
	KeepsAny atomic.Bool
	// waitsForPlans is held while [Runtime.BlocksDestroy] waits.
	waitsForPlans sync.Mutex
	// refused: a plan fails because queues hold messages.
	refused atomic.Bool
	// carried are the bindings that went with what this run deleted, by its name: a replacement gets them back.
	carried map[string][]rmqtopology.Binding
	// arguments are those of queues that this run deleted, as they show, by name.
	arguments map[string]map[string]string
}

// NewRuntime returns the runtime of a provider that is not configured yet.
func NewRuntime(defaults *tfutil.Run) *Runtime {
	return &Runtime{
		Run:    defaults,
		Claims: newClaims(), reportedCycles: map[string]bool{}, routing: map[string]*Routing{}, carried: map[string][]rmqtopology.Binding{}, arguments: map[string]map[string]string{},
		changes: map[string]*vhostChanges{}, adoption: map[string]func() (*adopt.VHost, error){},
	}
}

var (
	errNotConfigured = errors.New("RabbitMQ is not configured: set rabbitmq = { endpoints = [...], username, password } in the provider block, " +
		"or the environment variables REDELIVER_RABBITMQ_ENDPOINTS, REDELIVER_RABBITMQ_USERNAME and REDELIVER_RABBITMQ_PASSWORD")
	ErrConfigUnknown = errors.New("the provider's RabbitMQ configuration is not known yet, because it depends on a resource that is not applied. " +
		"Apply that resource first (terraform apply -target=...)")
)

// Admin returns the client for RabbitMQ's management API to who is about to write.
func (rt *Runtime) Admin() (*rmqadmin.Client, error) {
	rt.Applying.Store(true)
	return rt.Client()
}

func (rt *Runtime) Client() (*rmqadmin.Client, error) {
	switch {
	case rt.RabbitMQ.Unknown:
		return nil, ErrConfigUnknown
	case rt.RabbitMQ.Client == nil:
		return nil, errNotConfigured
	}
	return rt.RabbitMQ.Client, nil
}

// Reader returns the view of the broker for a refresh. While the provider's configuration is not known the state is kept as it is,
// and the warning says so. A broker that did not answer is an error once, not once a resource: the refresh fails as a
// whole, and keeps every state.
func (rt *Runtime) Reader(diags *diag.Diagnostics) (*rmqadmin.View, bool) {
	rt.Refreshed.Store(true)
	client, err := rt.Client()
	switch {
	case errors.Is(err, ErrConfigUnknown):
		diags.AddWarning("Not compared with the broker", "The provider's RabbitMQ configuration is not known yet, "+
			"so this plan uses the state without refreshing it.")
	case err != nil:
		rt.RefuseUnconfigured(diags)
	case rt.RabbitMQ.Unreachable != nil:
		rt.RabbitMQ.ReportOnce.Do(func() { AddBrokerError(diags, "RabbitMQ does not answer", rt.RabbitMQ.Unreachable) })
	default:
		return client.View(), true
	}
	return nil, false
}

// RefuseUnconfigured says once that there is no RabbitMQ, which every resource needs.
func (rt *Runtime) RefuseUnconfigured(diags *diag.Diagnostics) {
	if _, err := rt.Client(); errors.Is(err, errNotConfigured) {
		rt.RabbitMQ.ReportOnce.Do(func() { AddBrokerError(diags, "RabbitMQ is not configured", err) })
	}
}

// ReachableClient returns the client for what a plan would like to know and can do without.
func (rt *Runtime) ReachableClient() (*rmqadmin.Client, error) {
	client, err := rt.Client()
	if err == nil {
		err = rt.RabbitMQ.Unreachable
	}
	return client, err
}

// View returns the view of the broker for what a plan would like to know and can do without.
func (rt *Runtime) View() (*rmqadmin.View, error) {
	client, err := rt.ReachableClient()
	if err != nil {
		return nil, err
	}
	return client.View(), nil
}

// Carry keeps the bindings of something deleted for whatever is created under its name later in this run.
func (rt *Runtime) Carry(o Object, bindings []rmqtopology.Binding) {
	key := o.Key()
	rt.ForgetCreated(key)
	rt.Deleted.Add(o, bindings)
	rt.mu.Lock()
	defer rt.mu.Unlock()
	if len(bindings) > 0 {
		rt.carried[key] = bindings
	}
}

// TakeCarried returns the bindings that something created under this name gets back.
func (rt *Runtime) TakeCarried(key string) []rmqtopology.Binding {
	rt.mu.Lock()
	defer rt.mu.Unlock()
	bindings := rt.carried[key]
	delete(rt.carried, key)
	return bindings
}

// AdoptionSnapshot returns a vhost with its routes followed. One run reads it once.
func (rt *Runtime) AdoptionSnapshot(ctx context.Context, vhost string) (*adopt.VHost, error) {
	client, err := rt.Client()
	if err != nil {
		return nil, err
	}
	rt.mu.Lock()
	read := rt.adoption[vhost]
	if read == nil {
		read = sync.OnceValues(func() (*adopt.VHost, error) {
			snapshot, err := client.Snapshot(ctx, vhost)
			return adopt.New(snapshot), err
		})
		rt.adoption[vhost] = read
	}
	rt.mu.Unlock()
	return read()
}
