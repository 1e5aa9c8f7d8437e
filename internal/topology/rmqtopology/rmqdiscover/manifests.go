// Package rmqdiscover finds the topics of a vhost. It does no I/O. The files find.go, fit.go and drift.go recognise
// topics that follow a convention, and the import-config command uses them too. [Manifests] adds the remaining queues,
// with the roles that package adopt infers from their routes.
package rmqdiscover

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/adopt"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/definitions"
)

// Manifests describes a vhost. Every queue is in at least one manifest. No manifest has a work queue as its dead-letter
// or parked queue.
func Manifests(s definitions.Snapshot) []topology.Manifest {
	f := &finder{Index: NewIndex(s), custom: adopt.All(s), roles: map[string]topology.Role{}, deadExchanges: map[string]bool{}}
	topics := f.conventionTopics()
	for _, q := range s.Queues {
		if route, hasRoute := f.custom.Route(q.Name); hasRoute {
			f.deadExchanges[route.Exchange] = true
		}
	}
	for _, q := range s.Queues {
		if _, hasRole := f.roles[q.Name]; !hasRole && f.role(q.Name) == topology.RoleWork {
			topics = append(topics, f.customTopic(q.Name))
		}
	}
	for i := range topics {
		f.finish(&topics[i])
	}
	all := topology.WithStandaloneQueues(topics, f.custom.Names, f.standaloneManifest)
	r := newRouter(s, f.custom, topics)
	for _, m := range all {
		m.Discovery.Router = r
	}
	return all
}

type finder struct {
	*Index
	// custom infers roles from routes and names, for the queues that follow no convention.
	custom *adopt.VHost
	// roles has the queues whose role a convention states.
	roles map[string]topology.Role
	// deadExchanges are the dead-letter exchanges of all queues.
	deadExchanges map[string]bool
}

// conventionTopics returns the topics that follow a convention, or have drifted from it.
func (f *finder) conventionTopics() []topology.Manifest {
	var topics []topology.Manifest
	for _, t := range f.Topics(topology.Conventions(), "", func(t Topic) bool {
		fits, drift := f.Fit(t, f.custom)
		return t.WorkQueue && (fits || drift != "") && !f.hasOwnDeadLetterKey(t)
	}) {
		m, err := t.Spec.Manifest()
		if err != nil {
			continue // its queues are described as custom ones
		}
		m.Discovery = &topology.Discovery{}
		for _, q := range rmqtopology.ObjectsOf(m).Queues {
			// A dead-letter routing key can name any queue, even a work queue. So assign the dead-letter role only to a
			// queue that has the convention's name and is not known as a work queue.
			if q.Role != topology.RoleDeadLetter || q.Name == t.DeadLetterQueueName() && f.roles[q.Name] != topology.RoleWork {
				f.roles[q.Name] = q.Role
			}
		}
		f.addOmittedHolds(&m, t.omitted)
		topics = append(topics, m)
	}
	return topics
}

// hasOwnDeadLetterKey reports whether a topic's dead-letter routing key is no queue's name, but routes to a queue. A
// convention would take the key for the name of a missing queue.
func (f *finder) hasOwnDeadLetterKey(t Topic) bool {
	key := t.Spec.DeadLetterQueue
	if _, isQueue := f.queues[key]; isQueue || key == t.DeadLetterQueueName() {
		return false
	}

	route, hasRoute := f.custom.Route(t.WorkQueueName())
	return hasRoute && !f.custom.Routes().DeadLetters(t.WorkQueueName(), route).IsEmpty()
}

// addOmittedHolds gives a topic the hold queues that an import leaves out. Its consumers still send retries to them.
func (f *finder) addOmittedHolds(m *topology.Manifest, omitted []omittedHold) {
	for _, hold := range omitted {
		// A queue that has consumers and no route back may be a work queue with an unlucky name.
		if f.role(hold.name) != topology.RoleHold && f.inUse(hold.name) {
			continue
		}

		f.roles[hold.name] = topology.RoleHold
		delay := topology.Duration(f.custom.Queue(topology.RoleHold, hold.name).Delay)
		m.HoldQueues = append(m.HoldQueues, topology.ManifestHoldQueue{ManifestQueue: f.queue(hold.name), Delay: delay})

		if hold.drift != "" {
			m.Discovery.Drift = append(m.Discovery.Drift,
				fmt.Sprintf("Hold queue %q differs from its naming convention. %s.", hold.name, hold.drift))
		}
	}

	if len(omitted) > 0 {
		slices.SortStableFunc(m.HoldQueues, func(a, b topology.ManifestHoldQueue) int {
			return cmp.Compare(a.Delay, b.Delay)
		})
	}
}

// role returns a queue's role. Unlike an import, it treats an apparent dead-letter queue as a work queue if the queue
// is in use or is bound to a publishers' exchange. A name with a word such as "dlq" (the hint Failure) overrides both
// signs. A weaker word such as "error" (the hint Exit) overrides only the binding.
func (f *finder) role(name string) topology.Role {
	if role, ok := f.roles[name]; ok {
		return role
	}
	role, hints := f.custom.Role(name), definitions.HintsOf(name)
	if role != topology.RoleDeadLetter || hints.Failure {
		return role
	}
	if f.inUse(name) || f.hasPublisherBinding(name) && !hints.Exit {
		return topology.RoleWork
	}
	return role
}

// hasPublisherBinding reports whether a queue is bound to an exchange that is not a dead-letter exchange.
func (f *finder) hasPublisherBinding(name string) bool {
	return slices.ContainsFunc(f.Inbound(name), func(b rmqtopology.Binding) bool { return !f.deadExchanges[b.Source] })
}

func (f *finder) inUse(name string) bool {
	q := f.queues[name]
	return q.Consumers != nil && *q.Consumers > 0 || q.Exclusive || q.Type != rmqtopology.Classic && q.Type != rmqtopology.Quorum
}

// customTopic describes a work queue that follows no convention.
func (f *finder) customTopic(name string) topology.Manifest {
	t := f.custom.Topic(name)
	m, err := t.Manifest()
	if err != nil {
		// Build the manifest without validation, because the broker accepts queues that the provider would refuse to
		// create.
		m = f.emptyManifest()
		m.Topic, m.WorkQueue, m.DeadLetter, m.Parked = name, f.queue(name), f.target(t.DeadLetterQueue), f.target(t.ParkedQueue)
		m.Retry.Strategy = t.Retry.StrategyOrDefault()
		if t.DeadLetterVia != "" {
			m.Final = topology.FinalPublish
		}
		for tier, ref := range t.Holds {
			m.HoldQueues = append(m.HoldQueues, topology.ManifestHoldQueue{ManifestQueue: f.queue(ref.Name), Delay: topology.Duration(ref.Delay), Tier: tier, Route: ref.Route})
		}
	}
	m.Discovery = &topology.Discovery{ByName: []string{t.ParkedQueue}}
	if t.DeadLetterVia != "" || f.custom.Ambiguous(name) {
		m.Discovery.ByName = append(m.Discovery.ByName, t.DeadLetterQueue)
	}
	route, hasRoute := f.custom.Route(name)
	if _, exists := f.queues[route.Key]; hasRoute && route.Exchange == "" && !exists &&
		m.DeadLetter == nil && !definitions.HintsOf(name).Hold {
		// List the nonexistent dead-letter queue, so that the status command reports it as missing.
		m.DeadLetter = f.target(route.Key)
	}
	return m
}

// finish sets InUse and the fingerprint, and removes dead-letter and parked queues that have another role.
func (f *finder) finish(m *topology.Manifest) {
	_, hasRoute := f.custom.Route(m.WorkQueue.Name)
	m.Discovery.InUse = hasRoute || f.inUse(m.WorkQueue.Name)
	consumers := f.queues[m.WorkQueue.Name].Consumers
	m.Discovery.HasNoConsumers = consumers == nil || *consumers == 0
	for _, target := range []**topology.ManifestTarget{&m.DeadLetter, &m.Parked} {
		if *target == nil {
			continue
		}
		_, exists := f.queues[(*target).Name]
		if role := f.role((*target).Name); exists && (role == topology.RoleWork || role == topology.RoleHold) {
			*target = nil
		}
	}
	m.Fingerprint = m.Digest()
}

func (f *finder) standaloneManifest(name string) topology.Manifest {
	m := f.emptyManifest().Standalone(f.role(name), f.queue(name))
	// Mark the role as a guess if the queue is in use and has publishers. It may be a work queue whose name only looks
	// like a dead-letter queue's, such as "video-dl" for downloads.
	if f.inUse(name) && f.hasPublisherBinding(name) {
		m.Discovery.ByName, m.Discovery.InUse = []string{name}, true
	}
	if len(m.HoldQueues) > 0 {
		m.HoldQueues[0].Delay = topology.Duration(f.custom.Queue(topology.RoleHold, name).Delay)
	}
	return m
}

func (f *finder) emptyManifest() topology.Manifest {
	return topology.Manifest{
		Version: topology.ManifestVersion, Broker: rmqtopology.Name, VHost: f.VHost, Convention: topology.Custom,
		Headers: topology.Custom.Headers(), Final: topology.FinalBroker, Park: topology.ParkReject,
	}
}

func (f *finder) queue(name string) topology.ManifestQueue {
	return topology.ManifestQueue{Name: name, Type: f.queues[name].Type, Arguments: f.queues[name].Arguments}
}

func (f *finder) target(name string) *topology.ManifestTarget {
	if name == "" {
		return nil
	}
	return &topology.ManifestTarget{ManifestQueue: f.queue(name), RoutingKey: name}
}
