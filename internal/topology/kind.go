package topology

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Broker holds the rules that are specific to one kind of broker. All its functions are pure.
type Broker struct {
	// Name identifies the broker in manifests. Title is its display name.
	Name, Title string
	// QueueObject is the manifest's JSON key for the broker's [StreamQueue]; "" if it has none.
	QueueObject string
	// QueuesAtOnce is how many queues a command for all topics visits at once, if that is more than one.
	QueuesAtOnce int
	// MarksDone says that a purge only marks messages as done, because the broker cannot delete individual messages.
	MarksDone bool
	// HasLateCounts says that a queue's status may still count messages for some seconds after they have left.
	HasLateCounts bool
	// GroupTitle is the broker's term for the value that orders messages, if it is not "Message group".
	GroupTitle string
	// HasProperties says that messages have AMQP's properties and route, and HasMessageGroups that they have a group.
	// Otherwise those fields travel in [HeaderFields].
	HasProperties, HasMessageGroups bool
	// HasUniqueHeaders says that a header's name cannot repeat, so that a list cannot be sent as several headers.
	HasUniqueHeaders bool
	// ContentHeaders, if set, are the headers in which other clients expect a body's type and its encoding.
	ContentHeaders [2]string
	// AssignsIDs says that a message gets a new id each time it is sent. Its publisher's id is in [HeaderMessageID].
	AssignsIDs bool
	// TakesAnyKey says that a named destination accepts messages both with and without an ordering key.
	TakesAnyKey bool
	// RetiresQueues says that a rename moves no messages, and leaves the old queue on the broker.
	RetiresQueues bool
	// OwnConventions are naming conventions that no other broker has.
	OwnConventions []Convention
	// Names validates a topic's names and computes those of its queues. It is nil if the provider computes them.
	Names func(Names, NameOptions) (QueueNames, error)
	// Validate refuses a manifest that a consumer could not act on.
	Validate func(Manifest) error
	// Capabilities returns the broker's capabilities for a consumer of the queue with the given role.
	Capabilities func(Manifest, Role) Capabilities
	// Limits returns the work queue's limits.
	Limits func(Manifest) Limits
	// UpgradeSteps, if set, says in sentences what to do if read-only consumers of an earlier release work with the
	// manifest before, and not with the manifest after.
	UpgradeSteps func(before, after Manifest) []string
	// Schedule adapts retry delays to the broker, or rejects delays that it does not support.
	Schedule func([]time.Duration) ([]time.Duration, error)
	// Grant returns the permissions that a role needs on a topic.
	Grant func(Manifest, AccessRole) (Grant, error)
	// AddGrants gives sum the permissions of all the grants. Its fields For and Notes already cover them.
	AddGrants func(sum *Grant, grants []Grant)
	// IAMGrant, if set, returns an IAM policy instead of Grant's permissions, for the cluster with this ARN.
	IAMGrant func(cluster string, roles ...Access) (Grant, error)
	// OwnRoles are the roles that Grant takes in addition to [AccessRoles].
	OwnRoles []AccessRole
	// Route says how a new message is sent to a topic. Its error matches ErrUnroutable, ErrUnsupportedDelay or ErrInvalidMessage.
	Route func(*Manifest, Publishing) (Destination, error)
	// Sandbox applies a test's prefix to a manifest whose delays are already shortened.
	Sandbox func(*Manifest, Sandbox)
	// QueueOf, if set, names the work queue that a dead letter failed in. It is called if the message records only a
	// stream or Kafka topic (Origin.Stream), which several groups may read.
	QueueOf func(Manifest, Origin) string
	// Location, if set, describes where on the broker a topic is, for display. It returns "" if the manifest does not
	// say.
	Location func(Manifest) string
	// Draw adds a topic to a diagram. The parameter details holds extra label lines for its publisher and consumer
	// nodes.
	Draw func(g *Graph, m Manifest, details []string)
}

// NameOptions are a broker's own settings that names depend on. An option that is absent has the zero value.
type NameOptions interface {
	Text(name string) string
	Flag(name string) bool
	Durations(name string) []time.Duration
}

// QueueNames are the names of a topic's queues; a name is "" if the convention has no such queue.
type QueueNames struct {
	Work, DeadLetter, Parked string
	Holds                    []string
}

// Brokers is the list of broker kinds whose manifests can be decoded and drawn.
type Brokers []Broker

// Names returns the brokers' names as manifests spell them.
func (b Brokers) Names() []string {
	names := make([]string, len(b))
	for i, broker := range b {
		names[i] = broker.Name
	}
	return names
}

// Find returns the broker with this name.
func (b Brokers) Find(name string) (Broker, error) {
	for _, broker := range b {
		if broker.Name == name {
			return broker, nil
		}
	}
	return Broker{}, fmt.Errorf("broker %q is not known: use one of %s", name, QuotedList(b.Names()))
}

// Capabilities returns the broker's capabilities for a consumer of the topic's work, dead-letter or parked queue. m
// must have been decoded or built from a spec.
func (b Brokers) Capabilities(m Manifest, role Role) Capabilities {
	broker, err := b.Find(m.Broker)
	if err != nil {
		panic(err) // a decoded or built manifest always has a known broker
	}
	return broker.Capabilities(m, role)
}

// QueueOf names the queue that a message of a topic's dead-letter or parked queue failed in.
func (b Brokers) QueueOf(m Manifest, o Origin) string {
	if o.Stream != "" {
		if broker, err := b.Find(m.Broker); err == nil && broker.QueueOf != nil {
			return broker.QueueOf(m, o)
		}
	}
	return o.Queue
}

// Require returns an error unless the manifest is for the named broker.
func (b Brokers) Require(m Manifest, name string) error {
	if m.Broker == name {
		return nil
	}
	return fmt.Errorf("topic %q is on %s according to its manifest, not on %s; use the manifest of a topic on that broker", m.Topic, b.title(m.Broker), b.title(name))
}

func (b Brokers) title(name string) string {
	if broker, err := b.Find(name); err == nil {
		return broker.Title
	}
	return strconv.Quote(name)
}

// Location describes where a topic is, for display: its vhost, or its broker if that has no vhosts.
func (b Brokers) Location(m Manifest) string {
	if m.VHost != "" {
		return "in vhost " + m.VHost
	}
	if broker, err := b.Find(m.Broker); err == nil && broker.Location != nil {
		return strings.TrimSpace("on " + broker.Title + " " + broker.Location(m))
	}
	return "on " + b.title(m.Broker)
}

// Grant returns the permissions that a role needs on a topic.
func (b Brokers) Grant(m Manifest, role AccessRole) (Grant, error) {
	broker, err := b.Find(m.Broker)
	if err != nil {
		return Grant{}, err
	}
	for _, other := range b {
		if slices.Contains(other.OwnRoles, role) && !slices.Contains(broker.OwnRoles, role) {
			return Grant{}, fmt.Errorf("role %q exists only on %s, and topic %q is on %s; use %q",
				role, other.Title, m.Topic, broker.Title, AccessConsumer)
		}
	}
	g, err := broker.Grant(m, role)
	g.For = []Access{{m, role}}
	return g, err
}

// Combine returns one grant for each broker and vhost, which allows what its grants from [Brokers.Grant] allow.
func (b Brokers) Combine(grants []Grant) (combined []Grant) {
	type place struct{ broker, vhost string }
	var places []place
	byPlace := map[place][]Grant{}
	for _, g := range grants {
		p := place{g.For[0].Manifest.Broker, g.For[0].Manifest.VHost}
		if byPlace[p] == nil {
			places = append(places, p)
		}
		byPlace[p] = append(byPlace[p], g)
	}

	for _, p := range places {
		broker, _ := b.Find(p.broker) // Grant has found it
		combined = append(combined, broker.sumOf(byPlace[p]))
	}
	return combined
}

func (b Broker) sumOf(grants []Grant) Grant {
	sum := grants[0]
	if len(grants) == 1 {
		return sum
	}

	sum.For = make([]Access, 0, len(grants))
	var notes [][]string
	for _, g := range grants {
		sum.For = append(sum.For, g.For...)
		notes = append(notes, g.Notes)
	}
	sum.Notes = Union(notes...)

	b.AddGrants(&sum, grants)
	return sum
}

// Roles lists the access roles of all brokers.
func (b Brokers) Roles() []AccessRole {
	roles := AccessRoles()
	for _, broker := range b {
		roles = append(roles, broker.OwnRoles...)
	}
	return roles
}
