package topology

// AccessRole is who asks for permissions on a topic.
type AccessRole string

// The access roles.
const (
	// AccessConsumer handles the topic's messages.
	AccessConsumer AccessRole = "consumer"
	// AccessPublisher sends messages to the topic.
	AccessPublisher AccessRole = "publisher"
	// AccessOperator looks into the topic's queues and replays what was set aside.
	AccessOperator AccessRole = "operator"
)

// AccessRoles lists every access role.
func AccessRoles() []AccessRole { return []AccessRole{AccessConsumer, AccessPublisher, AccessOperator} }
