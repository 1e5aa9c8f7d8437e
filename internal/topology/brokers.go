package topology

import (
	"fmt"
	"strconv"
)

// brokers are the kinds of broker that a manifest can be of. A new one adds its entry here.
var brokers = []Broker{rabbitMQ, amazonSQS}

// Brokers lists the names of the kinds of broker, as manifests have them.
func Brokers() []string {
	names := make([]string, len(brokers))
	for i, b := range brokers {
		names[i] = b.Name
	}
	return names
}

// Find returns the kind of broker of this name.
func Find(name string) (Broker, error) {
	for _, b := range brokers {
		if b.Name == name {
			return b, nil
		}
	}
	return Broker{}, fmt.Errorf("broker %q is not known: use one of %s", name, quotedList(Brokers()))
}

// Decode reads a manifest: see [DecodeManifest].
func Decode(text []byte) (Manifest, error) { return DecodeManifest(text, Find) }

// CapabilitiesOf is what a topic's broker does for a consumer of the queue that has a role: the work queue, or the
// dead-letter or parked queue. The manifest was decoded, or made by a spec.
func CapabilitiesOf(m Manifest, role Role) Capabilities {
	b, err := Find(m.Broker)
	if err != nil {
		panic(err) // no manifest of another broker is made or decoded
	}
	return b.Capabilities(m, role)
}

// Require refuses a manifest of another kind of broker than the one that it is to be used on.
func Require(m Manifest, name string) error {
	if m.Broker == name {
		return nil
	}
	return fmt.Errorf("topic %q is on %s by its manifest, and not on %s; take the manifest of a topic there", m.Topic, title(m.Broker), title(name))
}

func title(name string) string {
	if b, err := Find(name); err == nil {
		return b.Title
	}
	return strconv.Quote(name)
}

// Draw draws topologies into one picture. An exchange that several have is there once.
func Draw(manifests ...Manifest) *Graph {
	g := NewGraph()
	for _, m := range manifests {
		var of []string
		if len(manifests) > 1 {
			of = []string{"of " + m.Topic}
		}
		if b, err := Find(m.Broker); err == nil {
			b.Draw(g, m, of)
		}
	}
	return g
}
