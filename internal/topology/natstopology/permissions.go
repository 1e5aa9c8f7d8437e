package natstopology

import (
	"fmt"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// InboxPrefix returns the subject prefix for replies to a role's connections. Each role and topic has its own
// prefix, so that no user can read another user's messages.
func InboxPrefix(topic string, role topology.AccessRole) string {
	return "_INBOX.redeliver." + string(role) + "." + topic
}

// DiscoveryInbox is the subject prefix for replies to the redeliver command if it has no manifest.
const DiscoveryInbox = "_INBOX.redeliver.discovery"

// permissions has the form of a user's permissions in the server's configuration.
type permissions struct {
	Publish   allowList `json:"publish"`
	Subscribe allowList `json:"subscribe"`
}

type allowList struct {
	Allow []string `json:"allow"`
}

func grant(m topology.Manifest, role topology.AccessRole) (topology.Grant, error) {
	var g topology.Grant
	var publish []string
	work := m.WorkQueue.JetStream
	// A filter that starts with a wildcard can match the server's own subjects, which no role may publish to.
	subjects := slices.DeleteFunc(slices.Clone(work.Subjects), func(subject string) bool {
		return OverlapsAny([]string{"$JS.API.>", "$JS.*.API.>", "$JS.ACK.>", "$SYS.REQ.>", "_INBOX.redeliver.>"},
			subject)
	})
	switch role {
	case topology.AccessConsumer, topology.AccessConfirmingConsumer:
		publish = consumerSubjects(work)
		for _, target := range m.FailureTargets() {
			q := target.JetStream
			publish = append(publish, q.Stream, streamAPI("INFO", q))
		}
	case topology.AccessPublisher:
		publish = append([]string{streamAPI("INFO", work)}, subjects...)
	case topology.AccessOperator:
		publish = append([]string{
			streamAPI("INFO", work), consumerAPI("INFO", work),
			"$JS.API.CONSUMER.LIST." + work.Stream,
		}, subjects...)
		for _, target := range m.FailureTargets() {
			q := target.JetStream
			publish = append(publish, q.Stream, streamAPI("MSG.GET", q), streamAPI("MSG.DELETE", q), streamAPI("PURGE", q))
			publish = append(publish, consumerSubjects(q)...)
		}
		g.Notes = append(g.Notes, "To find topics without a manifest and to audit, also allow publishing to $JS.API.STREAM.LIST and "+
			"$JS.API.CONSUMER.LIST.*, and subscribing to "+DiscoveryInbox+".>.")
	default:
		return g, fmt.Errorf("role %q does not exist on NATS, where topic %q cannot delay a new message; use %q", role, m.Topic, topology.AccessPublisher)
	}
	// The publish permissions are incomplete if the topic names no subjects, or if some were removed above.
	if len(subjects) < max(1, len(work.Subjects)) && role != topology.AccessConsumer && role != topology.AccessConfirmingConsumer {
		g.Notes = append(g.Notes, fmt.Sprintf("Also allow publishing to the subjects of stream %q, which the topic does not name.", work.Stream))
	}
	// With a domain, allow each API subject both with and without it. A server inside the domain checks the permission
	// against the subject without the domain.
	for _, subject := range publish {
		if operation, ok := strings.CutPrefix(subject, APIPrefix("")); ok && work.Domain != "" {
			publish = append(publish, APIPrefix(work.Domain)+operation)
		}
	}
	inbox := InboxPrefix(m.Topic, role) + ".>"
	g.Policy = topology.EncodePolicy(permissions{allowList{publish}, allowList{[]string{inbox}}})
	return g, nil
}

func addPermissions(all ...permissions) permissions {
	var publish, subscribe [][]string
	for _, p := range all {
		publish = append(publish, p.Publish.Allow)
		subscribe = append(subscribe, p.Subscribe.Allow)
	}
	return permissions{allowList{topology.Union(publish...)}, allowList{topology.Union(subscribe...)}}
}

// consumerSubjects lists the subjects that a consumer of a queue publishes to. It lists two ack subjects, because NATS
// 2.14 added a format with two more tokens.
func consumerSubjects(q *topology.JetStreamQueue) []string {
	ack := q.Stream + "." + q.Consumer + ".>"
	return []string{streamAPI("INFO", q), consumerAPI("INFO", q), consumerAPI("MSG.NEXT", q), "$JS.ACK." + ack, "$JS.ACK.*.*." + ack}
}

func streamAPI(verb string, q *topology.JetStreamQueue) string {
	return "$JS.API.STREAM." + verb + "." + q.Stream
}

func consumerAPI(verb string, q *topology.JetStreamQueue) string {
	return "$JS.API.CONSUMER." + verb + "." + q.Stream + "." + q.Consumer
}
