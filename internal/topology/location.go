package topology

// Location says for people where the topic is: in a vhost, or on a broker that has none.
func (m Manifest) Location() string {
	if m.VHost == "" {
		return "on " + brokerTitle(m.Broker)
	}
	return "in vhost " + m.VHost
}
