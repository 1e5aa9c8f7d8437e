package nats_test

import (
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// withGroups adds two groups of the topic events. Only the queue of audit has a name that discovery links to it.
func withGroups(t *testing.T) *fixture {
	t.Helper()
	f := setup(t)
	_, err := f.js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "LOG", Subjects: []string{"events.>"}})
	f.Must(err)

	var manifests []topology.Manifest
	for group, queue := range map[string]string{"audit": "audit-dlq", "billing": "events-billing-dlq"} {
		s := spec("events", queue)
		s.ExistingStream = "LOG"
		s.Consumer = group

		m := f.server.Provision(t, s)
		f.Write(group+".json", m.Encode())
		manifests = append(manifests, m)
	}
	f.discovering(manifests...)
	f.dead("events-billing-dlq", "events", "a", "b")
	return f
}

func TestStatusOfAGroupWhoseQueueIsUnknown(t *testing.T) {
	f := withGroups(t)
	f.Run("status --nats --consumer-group billing", 1, `which dead-letter queue belongs to group "billing"`)
	f.Run("status --nats --consumer-group audit", 0)
}

func TestAllTopicsNameOtherReceiversBeforeThePrompt(t *testing.T) {
	f := withGroups(t)
	f.Run("dlq replay --all-topics billing.json", 2, `also receive these messages: "audit"`, "pass --yes")
	f.has("LOG")
}
