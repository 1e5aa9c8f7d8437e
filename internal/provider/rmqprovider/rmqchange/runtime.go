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

// Runtime is the state that all resources of one run share. It lives as long as the provider's process, which is
// one plan or one apply.
type Runtime struct {
	*tfutil.Run

	RabbitMQ struct {
		Client *rmqadmin.Client // nil if it is not configured, or not known yet
		// Unknown is true if a part of the configuration depends on a resource that is not applied yet.
		Unknown bool
		// Unreachable is the error if no broker answered when the provider was configured. ReportOnce lets only one resource
		// report it.
		Unreachable error
		ReportOnce  sync.Once
	}

	reporter

	// routing and changes are by vhost.
	routing cache[*Routing]
	changes cache[*vhostChanges]
	// snapshots has each vhost as imports with convention = "custom" read it.
	snapshots cache[*adopt.VHost]
	// awaitedPolicies has the policies that [Runtime.managesPolicy] has waited for.
	awaitedPolicies cache[bool]
	// TrialCache has RabbitMQ's reason for refusing the object of each trial, or "".
	TrialCache cache[string]

	mu sync.Mutex
	// Claims has this run's planned actions on objects.
	Claims    *Claims
	Deletions Deletions
	// KeepsAny is true once the plan keeps or creates an object, which rules out terraform destroy.
	KeepsAny atomic.Bool
	// hasRefusedLoss is true once the plan has failed because queues hold messages.
	hasRefusedLoss atomic.Bool
	// savedBindings has the bindings of the objects that this run deleted, by object key. A replacement restores them.
	savedBindings map[string][]rmqtopology.Binding
	// savedArguments has the state's arguments of the queues that this run deleted, by object key.
	savedArguments map[string]map[string]string
}

// NewRuntime returns the runtime of a provider that is not configured yet.
func NewRuntime(defaults *tfutil.Run) *Runtime {
	return &Runtime{
		Run:           defaults,
		Claims:        newClaims(),
		savedBindings: map[string][]rmqtopology.Binding{}, savedArguments: map[string]map[string]string{},
	}
}

var (
	errNotConfigured = errors.New("RabbitMQ is not configured: set rabbitmq = { endpoints = [...], username, password " +
		"} in the provider block, or the environment variables REDELIVER_RABBITMQ_ENDPOINTS, " +
		"REDELIVER_RABBITMQ_USERNAME and REDELIVER_RABBITMQ_PASSWORD")
	// ErrConfigUnknown means that the provider's configuration depends on a resource that is not applied yet.
	ErrConfigUnknown = errors.New("the provider's RabbitMQ configuration is not known yet, because it depends on a " +
		"resource that is not applied. Apply that resource first (terraform apply -target=...)")
)

// ClientForWrite returns the management API client for a write, and marks the run as an apply.
func (rt *Runtime) ClientForWrite() (*rmqadmin.Client, error) {
	rt.Applying.Store(true)
	return rt.Client()
}

// Client returns the management API client. It fails if the configuration is missing or unknown.
func (rt *Runtime) Client() (*rmqadmin.Client, error) {
	switch {
	case rt.RabbitMQ.Unknown:
		return nil, ErrConfigUnknown
	case rt.RabbitMQ.Client == nil:
		return nil, errNotConfigured
	}
	return rt.RabbitMQ.Client, nil
}

// Reader returns the view, a shared cache of reads from the broker, for a refresh. If the provider's configuration is
// unknown, it warns, and the caller keeps its state. Only the first resource reports an unreachable broker: that fails
// the whole refresh, and keeps every state.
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

// RefuseUnconfigured adds one error per run if RabbitMQ is not configured. Every resource needs it.
func (rt *Runtime) RefuseUnconfigured(diags *diag.Diagnostics) {
	if _, err := rt.Client(); errors.Is(err, errNotConfigured) {
		rt.RabbitMQ.ReportOnce.Do(func() { AddBrokerError(diags, "RabbitMQ is not configured", err) })
	}
}

// ReachableClient returns the client for a plan's optional checks. It fails if the broker did not answer earlier.
func (rt *Runtime) ReachableClient() (*rmqadmin.Client, error) {
	client, err := rt.Client()
	if err == nil {
		err = rt.RabbitMQ.Unreachable
	}
	return client, err
}

// View returns the shared view of the broker for a plan's optional checks.
func (rt *Runtime) View() (*rmqadmin.View, error) {
	client, err := rt.ReachableClient()
	if err != nil {
		return nil, err
	}
	return client.View(), nil
}

// SaveDeletedBindings saves a deleted object's bindings, for an object that this run creates later under the same name.
func (rt *Runtime) SaveDeletedBindings(o Object, bindings []rmqtopology.Binding) {
	key := o.Key()
	rt.ForgetCreated(key)
	rt.Deletions.Add(o, bindings)
	rt.mu.Lock()
	defer rt.mu.Unlock()
	if len(bindings) > 0 {
		rt.savedBindings[key] = bindings
	}
}

// TakeSavedBindings returns and forgets the bindings that [Runtime.SaveDeletedBindings] saved under this key.
func (rt *Runtime) TakeSavedBindings(key string) []rmqtopology.Binding {
	rt.mu.Lock()
	defer rt.mu.Unlock()
	bindings := rt.savedBindings[key]
	delete(rt.savedBindings, key)
	return bindings
}

// AdoptionSnapshot returns a vhost's queues and routes, for imports and lists. A run reads each vhost once.
func (rt *Runtime) AdoptionSnapshot(ctx context.Context, vhost string) (*adopt.VHost, error) {
	client, err := rt.Client()
	if err != nil {
		return nil, err
	}
	return rt.snapshots.Once(vhost, func() (*adopt.VHost, error) {
		snapshot, err := client.Snapshot(ctx, vhost)
		return adopt.New(snapshot), err
	})
}
