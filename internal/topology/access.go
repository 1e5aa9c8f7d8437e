package topology

import (
	"encoding/json"
	"strings"
)

// AccessRole is a kind of client that needs permissions on a topic.
type AccessRole string

// The access roles.
const (
	// AccessConsumer handles the topic's messages.
	AccessConsumer AccessRole = "consumer"
	// AccessPublisher sends messages to the topic.
	AccessPublisher AccessRole = "publisher"
	// AccessConfirmingConsumer is a consumer that publishes its dead letters itself, with publisher confirms. It does
	// so on queues from which RabbitMQ's own dead-lettering could drop a message.
	AccessConfirmingConsumer AccessRole = "confirming_consumer"
	// AccessDelayedPublisher also sends messages with a delay. On RabbitMQ that needs write permission for the hold queues.
	AccessDelayedPublisher AccessRole = "delayed_publisher"
	// AccessOperator inspects the topic's queues, and replays dead-lettered and parked messages.
	AccessOperator AccessRole = "operator"
)

// AccessRoles lists the access roles that are not specific to one broker.
func AccessRoles() []AccessRole {
	return []AccessRole{AccessConsumer, AccessPublisher, AccessOperator, AccessDelayedPublisher, AccessConfirmingConsumer}
}

// PermissionSet has a RabbitMQ user's permissions in one vhost: three regular expressions over names of queues and
// exchanges. They are anchored and escaped, and "^$" allows nothing.
type PermissionSet struct {
	Configure, Write, Read string
	// Notes explain to the user what the expressions allow beyond the topic, and what they leave out.
	Notes []string
}

// Grant is the minimum permissions that a role needs on a topic. Depending on the broker, they are a JSON document in
// Policy, a line of text in Rules, or the patterns in PermissionSet.
type Grant struct {
	PermissionSet
	Policy, Rules string
	// Command is the start of the command that grants Rules. The caller appends a user name and the rules.
	Command string
	// For lists the topics and roles. [Brokers.Grant] and [Brokers.Combine] set it.
	For []Access
}

// Access is a role on a topic.
type Access struct {
	Manifest Manifest
	Role     AccessRole
}

// Union returns the first list, and then the elements of each further list that the earlier lists lack.
func Union[T comparable](lists ...[]T) (union []T) {
	isListed := map[T]bool{}
	for _, list := range lists {
		for _, x := range list {
			if !isListed[x] {
				union = append(union, x)
			}
		}
		for _, x := range list {
			isListed[x] = true
		}
	}
	return union
}

// AddPolicies returns the [Broker.AddGrants] of a broker whose [Grant.Policy] is a Document in JSON.
func AddPolicies[Document any](add func(...Document) Document) func(*Grant, []Grant) {
	return func(sum *Grant, grants []Grant) {
		documents := make([]Document, len(grants))
		for i, g := range grants {
			_ = json.Unmarshal([]byte(g.Policy), &documents[i]) // EncodePolicy wrote it
		}
		sum.Policy = EncodePolicy(add(documents...))
	}
}

// EncodePolicy returns a document of strings as a [Grant.Policy].
func EncodePolicy[Document any](document Document) string {
	var text strings.Builder
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false) // ">" is a wildcard on NATS
	encoder.SetIndent("", "  ")
	_ = encoder.Encode(document) // strings always encode
	return strings.TrimSpace(text.String())
}
