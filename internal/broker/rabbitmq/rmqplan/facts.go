package rmqplan

import (
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/routes"
)

// Fact is something about the broker that may be unknown, because it was not needed or could not be read.
type Fact[T any] struct {
	Value T
	Known bool
}

// Routes calls follow with a vhost's routes after the changes planned so far. It is nil if they are not known.
type Routes func(follow func(*routes.Map, routes.SettingsOf))

func (r Routes) check(judge func(*routes.Map, routes.SettingsOf) Findings) (found Findings) {
	if r != nil {
		r(func(m *routes.Map, settings routes.SettingsOf) { found = judge(m, settings) })
	}
	return found
}

// Facts are what the checks of a [Resource] know about the broker and the run. Those down to Policies are cheap and
// always gathered. The others are gathered only if [Resource.Needs] asks for them. Their zero values mean "unknown", or
// "nothing to report".
type Facts struct {
	// Refreshed is true if the run has refreshed a resource, so that it is certainly a plan.
	Refreshed bool
	// IsApplying is true if the run has written, so that it is certainly an apply.
	IsApplying bool
	// IsInNewVHost is true if the plan creates the vhost, which then has only the planned policies.
	IsInNewVHost bool

	Version       Fact[string]
	ExchangeTypes []string
	// Around has the vhost's live policies.
	Around rmqtopology.Surroundings
	// Pending has the steps of the vhost's journal.
	Pending []Step
	// Queues has those of the resource's queues that exist, by name.
	Queues Fact[map[string]LiveQueue]
	// Policies are the vhost's policies after the changes planned so far.
	Policies Fact[[]rmqtopology.Policy]

	VHost Fact[VHost]
	// ClusterSize counts the nodes that can have a replica. It is needed if the vhost's own nodes fail
	// [Resource.FitsCluster].
	ClusterSize int
	NodeNames   []string
	Routes      Routes
	Trial       Tried
	// DeniedDeadLetterers are those of [Needs.DeadLetterers] whose dead-letter exchange the user may not write to.
	DeniedDeadLetterers []rmqtopology.Queue
	// Exchanges has the exchanges that exist and stay, by name, in the form that [CheckExchange] takes.
	Exchanges map[string]string
	// HoldConsumers describes the consumers of each hold queue.
	HoldConsumers map[string][]string
	// IsUnbound reports whether another resource removes a binding, as far as the run is planned.
	IsUnbound func(rmqtopology.Binding) bool
	// Sources has the exchanges of [Needs.Sources] that no resource of this run manages, by name.
	Sources map[string]rmqtopology.ExchangeProperties
	// IsManaged reports whether a resource manages a policy, as far as the run is planned. It may be nil.
	IsManaged      func(policy string) bool
	DeadLetterType topology.QueueType
	QueueLimit     Fact[QueueLimit]
}

// LiveQueue is a queue on the broker.
type LiveQueue struct {
	// Arguments are in the form that the state stores.
	Arguments map[string]string
	// Policy names the policy that applies. Members are the nodes with a replica.
	Policy  string
	Members []string
	// InState is true if any resource has the queue in its state.
	InState bool
}

// VHost has the settings of a vhost.
type VHost struct {
	Nodes            int
	DefaultQueueType topology.QueueType
}

// QueueLimit is a vhost's limit max-queues, the number of its queues, and how many more the run needs so far.
type QueueLimit struct{ Max, Live, Demand int }

// Trial is a queue to declare under a temporary name, to find out whether RabbitMQ accepts its arguments.
type Trial struct {
	Queue rmqtopology.Queue
	// Replaces is true if the real queue replaces an existing one.
	Replaces bool
}

// Needs lists the costly [Facts] that a resource's checks need.
type Needs struct {
	VHost, NodeNames, QueueLimit bool
	Trial                        *Trial
	// DeadLetterers are the queues that apply declares with a dead-letter exchange.
	DeadLetterers []rmqtopology.Queue
	// Exchanges are those that the state lacks. A wrong exchange in the state is drift, which apply repairs.
	Exchanges     []rmqtopology.Exchange
	HoldConsumers []string
	// Sources names the exchanges that a topic stays bound to.
	Sources []string
	// DeadLetterType names the queue whose type is needed.
	DeadLetterType string
}

// Needs returns the facts to gather, given the cheap ones.
func (r Resource) Needs(f Facts) Needs {
	created, temporary := r.queueDemand()
	n := Needs{
		Trial: r.trial(), QueueLimit: len(created)+temporary > 0,
		DeadLetterType: r.libraryDeadLetterQueue(), VHost: len(f.Policies.Value) > 0 || r.untypedQueue() != "",
		DeadLetterers: r.newDeadLetterers(),
	}
	if !r.IsReplacementCreate {
		n.Exchanges = slices.DeleteFunc(slices.Clone(r.Objects.Exchanges), func(e rmqtopology.Exchange) bool {
			return slices.Contains(r.StateExchanges, e.Name) || hasDrifted(e, r.StateExchanges)
		})
	}
	for _, b := range IntersectBindings(r.Objects.Bindings, r.StateBindings) {
		n.Sources = append(n.Sources, b.Source)
	}
	for _, q := range r.Objects.Queues {
		if q.Arguments[rmqtopology.ArgQuorumGroupSize] != nil || q.Arguments[rmqtopology.ArgQuorumTargetSize] != nil {
			n.VHost = true
		}
		if q.Role == topology.RoleHold && (r.Exists || r.Adopt) {
			n.HoldConsumers = append(n.HoldConsumers, q.Name)
		}
		live := f.Queues.Value[q.Name]
		if len(live.Members) == 1 && r.keptQueue(q, live).HasOneReplica(live.Members) {
			n.NodeNames = true
		}
	}
	return n
}
