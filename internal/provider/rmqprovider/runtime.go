package rmqprovider

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/config"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/adopt"
)

// changeRuntime is what every resource of one run shares. It lives as long as the
// provider's process, which is one plan or one apply.
type changeRuntime struct {
	*tfutil.Run

	RabbitMQ struct {
		Client *rmqadmin.Client // nil where it is not configured, or not known yet
		// Unknown: some part of the configuration is only known after another resource was applied.
		Unknown bool
		// unreachable is why no broker answered when the provider was configured; said is that a resource reported it.
		unreachable error
		said        sync.Once
	}

	// unchecked: that a plan could not ask the broker was said.
	unchecked sync.Once
	// readOnly is the same for a user who may not write.
	readOnly sync.Once
	// awaitedPolicies has the keys of the policies that [Runtime.managesPolicy] has waited for.
	awaitedPolicies sync.Map

	mu sync.Mutex
	// circles are those in which dead letters go that a plan said something about.
	circles map[string]bool
	// routing is where messages go, by vhost.
	routing map[string]*routing
	// changes are the pending steps and their locks, by vhost.
	changes map[string]*vhostChanges
	// adoption reads a vhost for imports under the custom convention, by vhost.
	adoption map[string]func() (*adopt.VHost, error)
	// claims are what this run plans to do to objects.
	claims *claims
	trials trials
	gone   gone
	// keepsAny: the plan keeps or creates an object, so it is not that of terraform destroy.
	keepsAny atomic.Bool
	// waitsForPlans is held while [Runtime.blocksDestroy] waits.
	waitsForPlans sync.Mutex
	// refused: a plan fails because queues hold messages.
	refused atomic.Bool
	// carried are the bindings that went with what this run deleted, by its name: a replacement gets them back.
	carried map[string][]rmqtopology.Binding
	// arguments are those of queues that this run deleted, as they show, by name.
	arguments map[string]map[string]string
}

// newChangeRuntime returns the runtime of a provider that is not configured yet.
func newChangeRuntime(defaults *tfutil.Run) *changeRuntime {
	return &changeRuntime{
		Run:    defaults,
		claims: newClaims(), circles: map[string]bool{}, routing: map[string]*routing{}, carried: map[string][]rmqtopology.Binding{}, arguments: map[string]map[string]string{},
		changes: map[string]*vhostChanges{}, adoption: map[string]func() (*adopt.VHost, error){},
	}
}

var (
	errNotConfigured = errors.New("RabbitMQ is not configured: set rabbitmq = { endpoints = [...], username, password } in the provider block, " +
		"or the environment variables REDELIVER_RABBITMQ_ENDPOINTS, REDELIVER_RABBITMQ_USERNAME and REDELIVER_RABBITMQ_PASSWORD")
	errUnknown = errors.New("the provider's RabbitMQ configuration is not known yet, because it depends on a resource that is not applied. " +
		"Apply that resource first (terraform apply -target=...)")
)

// Admin returns the client for RabbitMQ's management API to who is about to write.
func (rt *changeRuntime) Admin() (*rmqadmin.Client, error) {
	rt.Applying.Store(true)
	return rt.client()
}

func (rt *changeRuntime) client() (*rmqadmin.Client, error) {
	switch {
	case rt.RabbitMQ.Unknown:
		return nil, errUnknown
	case rt.RabbitMQ.Client == nil:
		return nil, errNotConfigured
	}
	return rt.RabbitMQ.Client, nil
}

// Reader returns the view of the broker for a refresh. While the provider's configuration is not known the state is kept as it is,
// and the warning says so. A broker that did not answer is an error once, not once a resource: the refresh fails as a
// whole, and keeps every state.
func (rt *changeRuntime) Reader(diags *diag.Diagnostics) (*rmqadmin.View, bool) {
	rt.Refreshed.Store(true)
	client, err := rt.client()
	switch {
	case errors.Is(err, errUnknown):
		diags.AddWarning("Not compared with the broker", "The provider's RabbitMQ configuration is not known yet, "+
			"so this plan uses the state without refreshing it.")
	case err != nil:
		rt.refuseUnconfigured(diags)
	case rt.RabbitMQ.unreachable != nil:
		rt.RabbitMQ.said.Do(func() { AddBrokerError(diags, "RabbitMQ does not answer", rt.RabbitMQ.unreachable) })
	default:
		return client.View(), true
	}
	return nil, false
}

// refuseUnconfigured says once that there is no RabbitMQ, which every resource needs.
func (rt *changeRuntime) refuseUnconfigured(diags *diag.Diagnostics) {
	if _, err := rt.client(); errors.Is(err, errNotConfigured) {
		rt.RabbitMQ.said.Do(func() { AddBrokerError(diags, "RabbitMQ is not configured", err) })
	}
}

// asker returns the client for what a plan would like to know and can do without.
func (rt *changeRuntime) asker() (*rmqadmin.Client, error) {
	client, err := rt.client()
	if err == nil {
		err = rt.RabbitMQ.unreachable
	}
	return client, err
}

// view returns the view of the broker for what a plan would like to know and can do without.
func (rt *changeRuntime) view() (*rmqadmin.View, error) {
	client, err := rt.asker()
	if err != nil {
		return nil, err
	}
	return client.View(), nil
}

// carry keeps the bindings of something deleted for whatever is created under its name later in this run.
func (rt *changeRuntime) carry(o object, bindings []rmqtopology.Binding) {
	key := o.key()
	rt.ForgetCreated(key)
	rt.gone.add(o, bindings)
	rt.mu.Lock()
	defer rt.mu.Unlock()
	if len(bindings) > 0 {
		rt.carried[key] = bindings
	}
}

// takeCarried returns the bindings that something created under this name gets back.
func (rt *changeRuntime) takeCarried(key string) []rmqtopology.Binding {
	rt.mu.Lock()
	defer rt.mu.Unlock()
	bindings := rt.carried[key]
	delete(rt.carried, key)
	return bindings
}

// resolveIdentity is what a part of a topic is identified by besides the topic, as far as it is known: what m says first, then
// the provider's defaults. While a default is not known, what the state has is kept, or every queue would be replaced.
func resolveIdentity(rt *Runtime, m, state *partModel) (vhost, convention, group types.String) {
	if state == nil {
		state = &partModel{VHost: types.StringUnknown(), Convention: types.StringUnknown(), ConsumerGroup: types.StringUnknown()}
	}
	vhost = tfutil.Defaulted(m.VHost, rt.vhost, state.VHost)
	convention, group = rt.Names(m.Convention, m.ConsumerGroup, state.Convention, state.ConsumerGroup)
	return vhost, convention, group
}

// Runtime adds the provider's configuration to the state that the resources of one run share.
type Runtime struct {
	*changeRuntime
	// vhost is the provider's default. It may be unknown during a plan.
	vhost types.String
	// pending has the settings of a broker that is not contacted until a resource uses it.
	pending *config.Settings
	pinged  sync.Once
}

// NewRuntime returns the runtime of a provider that is not configured yet.
func NewRuntime(defaults *tfutil.Run) *Runtime {
	return &Runtime{changeRuntime: newChangeRuntime(defaults), vhost: types.StringValue(rmqtopology.DefaultVHost)}
}

// plannedVHost is the vhost of a resource that belongs to no topic.
func (rt *Runtime) plannedVHost(config types.String, state *types.String, diags *diag.Diagnostics) types.String {
	rt.refuseUnconfigured(diags)
	have := types.StringUnknown()
	if state != nil {
		have = *state
	}
	return tfutil.Defaulted(config, rt.vhost, have)
}

// configured is what the framework hands every resource.
type configured struct{ rt *Runtime }

func (c *configured) configure(ctx context.Context, data any, diags *diag.Diagnostics) {
	if tfutil.RuntimeOf(data, &c.rt, diags); c.rt != nil {
		c.rt.pingPending(ctx, diags)
	}
}

// canImport refuses an import while no broker can be read: every one of them, since it would otherwise go on with a state in
// which nothing is, and fail for a reason that is none.
func (c *configured) canImport(diags *diag.Diagnostics) bool {
	if c.rt == nil {
		return true // Terraform moves states in with a provider that is not configured, and refreshes after that
	}
	_, err := c.rt.client()
	switch {
	case errors.Is(err, errUnknown): // the refresh says so
		return true
	case err != nil:
		AddBrokerError(diags, "RabbitMQ is not configured", err)
	case c.rt.RabbitMQ.unreachable != nil:
		AddBrokerError(diags, "RabbitMQ does not answer", c.rt.RabbitMQ.unreachable)
	default:
		return true
	}
	return false
}
