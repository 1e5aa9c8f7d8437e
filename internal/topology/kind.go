package topology

// Broker is what one kind of broker adds to the contract. Everything in it is pure.
type Broker struct {
	// Name is what manifests call it, and Title what people do.
	Name, Title string
	// Validate refuses a manifest that a consumer could not act on.
	Validate func(Manifest) error
	// Capabilities are what it does for a consumer of the queue that has a role.
	Capabilities func(Manifest, Role) Capabilities
	// Draw adds a topic to a picture. details are lines for its clients.
	Draw func(g *Graph, m Manifest, details []string)
}
