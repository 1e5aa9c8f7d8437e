package rmqplan

import (
	"fmt"
	"maps"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// Resource is the planned form of one queue resource, for comparison with the live broker.
type Resource struct {
	VHost      string
	Convention topology.Convention
	Objects    rmqtopology.Objects
	// Spec is nil unless the resource is a topic.
	Spec *rmqtopology.Spec
	// Exists is true if the state has the resource. IsReplacementCreate marks the create half of a replacement.
	Exists, IsReplacementCreate bool
	// Adopt, Ignore and Acknowledged are the values of adopt_existing, ignore_arguments and acknowledge_warnings.
	Adopt bool
	// Extra is the value of extra_arguments. StateArguments holds the arguments in the state, by queue name.
	Extra                topology.Arguments
	StateArguments       map[string]map[string]string
	Ignore, Acknowledged []string
	// StateQueues are the queues that the state describes.
	StateQueues []rmqtopology.Queue
	// Successors is [Change.Successors].
	Successors map[string]string
	// StateBindings are the bindings that a topic owns before the apply.
	StateBindings []rmqtopology.Binding
	// ExclusiveBindings is the value of a topic's exclusive_bindings.
	ExclusiveBindings bool
	// Merge is true if the policy that the provider creates for each queue also gets the keys of another policy that
	// matches the queue.
	Merge bool
	// StateExchanges has the state's exchanges, in the form that [CheckExchange] takes.
	StateExchanges []string
	// ImportBlock is the code that imports the resource.
	ImportBlock string
}

// Check compares the resource with the broker. It refuses settings that the broker does not support, and warns of
// behaviour that would differ from the configuration.
func (r Resource) Check(f Facts) Findings {
	if unsupported := slices.Concat(r.CheckSupport(f), r.checkArguments(f)); len(unsupported) > 0 {
		return unsupported
	}

	found := slices.Concat(r.checkLibraryArguments(), r.checkSlips(), r.checkDrops(f))
	if f.IsInNewVHost {
		return found
	}
	if kept := r.checkKeptNames(f); len(kept) > 0 {
		return kept // that queue exists, and cannot be imported
	}

	return slices.Concat(
		found, r.checkReplicas(f), r.checkTrial(f), r.checkExisting(f), r.checkExchanges(f), r.checkPolicyConflicts(f),
		r.checkConsumers(f), r.checkDefaultType(f), r.checkDeadLetterType(f), r.checkQueueLimit(f), r.checkOneReplica(f),
		r.checkSources(f), r.checkDeadLetterPermissions(f),
	)
}

// CheckSupport refuses a topic for which the broker lacks a feature. A plan and an apply both call it.
func (r Resource) CheckSupport(f Facts) Findings {
	const title = "The broker does not support the topic"
	if r.Spec == nil || !f.Version.Known {
		return nil
	}

	if err := r.Spec.CheckVersion(f.Version.Value); err != nil {
		return refuseError(title, "retry.strategy", err)
	}
	return refuseError(title, "sequence_shards", r.Spec.CheckExchangeTypes(f.ExchangeTypes))
}

func (r Resource) isNew(q rmqtopology.Queue) bool { return r.StateArguments[q.Name] == nil }

// isDeclared reports whether the apply creates or recreates a queue.
func (r Resource) isDeclared(q rmqtopology.Queue) bool {
	return r.isNew(q) || len(QueueDifferences(q, r.StateArguments[q.Name], r.Ignore)) > 0
}

// checkArguments refuses arguments that this version would reject or silently ignore. Only extra arguments can fail
// here: max_priority, delivery_limit and the strategy were already checked against the queue's type and the broker.
func (r Resource) checkArguments(f Facts) Findings {
	if !f.Version.Known {
		return nil
	}

	for _, q := range r.Objects.Queues {
		if q.Custom && !r.isDeclared(q) {
			continue // with convention = "custom", accept an existing queue that already has these arguments
		}
		if err := q.CheckArguments(f.Version.Value); err != nil {
			return refuseError("The broker does not support an argument", "extra_arguments", err)
		}
	}
	return nil
}

// trial returns the queue to try, or nil. The valid arguments depend on the broker's version, and a replacement would
// fail only after the old queue is deleted.
func (r Resource) trial() *Trial {
	index := slices.IndexFunc(r.Objects.Queues, r.isDeclared)
	if index < 0 || len(r.Extra) == 0 {
		return nil
	}
	q := r.Objects.Queues[index]
	q.Arguments = maps.Clone(q.Arguments)
	// Try all extra arguments, even those that will go into a policy, because RabbitMQ validates both the same way.
	maps.Copy(q.Arguments, r.Extra)
	// A new hold queue in a ladder that grows replaces nothing.
	return &Trial{Queue: q, Replaces: r.Exists && (!r.isNew(q) || len(r.Objects.Queues) <= len(r.StateArguments))}
}

// checkTrial refuses arguments that RabbitMQ has rejected in a trial.
func (r Resource) checkTrial(f Facts) Findings {
	if f.Trial == (Tried{}) {
		return nil
	}

	t := r.trial()
	if f.Trial.Refusal == "" {
		return f.Trial.checkForbidden("queue", r.VHost, t.Queue.Name, t.Replaces)
	}
	return Findings{newRefusal("RabbitMQ refuses an argument",
		fmt.Sprintf("Queue %q in vhost %q cannot be created with these extra_arguments: %s. Correct the argument, or "+
			"leave it out.", t.Queue.Name, r.VHost, f.Trial.Refusal)).At("extra_arguments")}
}

// checkExisting reports queues that the plan creates but that already exist.
func (r Resource) checkExisting(f Facts) Findings {
	liveArgs := map[string]map[string]string{}
	for name, live := range f.Queues.Value {
		// A queue in the state is managed by this resource, or by another that may be destroyed first.
		if r.StateArguments[name] == nil && !live.InState && !r.IsReplacementCreate {
			liveArgs[name] = live.Arguments
		}
	}

	existing := Existing{Adopt: r.Adopt, ImportBlock: r.ImportBlock}
	return existing.OfQueues(r.VHost, r.Objects.Queues, liveArgs, r.Ignore).Check(r.Exists || f.Refreshed)
}

// checkExchanges refuses to start using an exchange that exists with another type or other properties.
func (r Resource) checkExchanges(f Facts) (found Findings) {
	for _, e := range r.Objects.Exchanges {
		if live, exists := f.Exchanges[e.Name]; exists {
			found = append(found, refuseError("An exchange has the wrong type", "", CheckExchange(r.VHost, e, live))...)
		}
	}
	return found
}

// CheckExchange refuses a live exchange that differs from the convention's exchange of that name. The parameter live is
// the exchange as the state stores it: its name, and any differences.
func CheckExchange(vhost string, e rmqtopology.Exchange, live string) error {
	if live == e.Name {
		return nil
	}
	return fmt.Errorf("exchange %q in vhost %q exists as %s, but the topology needs a durable %s exchange. RabbitMQ "+
		"cannot change an exchange. Delete it if nothing else uses it, or rename the topic", e.Name, vhost, live, e.Type)
}
