package topology

// Grant is the least that a role needs on a topic, as its broker takes it: Policy, an IAM policy in JSON, or else the patterns.
type Grant struct {
	PermissionSet
	Policy string
}

// Grant computes what role needs on the topic.
func (m Manifest) Grant(role AccessRole) (g Grant, err error) {
	if m.Broker == BrokerSQS {
		g.Policy, g.Notes, err = IAMPolicy(m, role)
		return g, err
	}
	g.PermissionSet, err = Permissions(m, role)
	return g, err
}
