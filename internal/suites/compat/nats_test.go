package compat_test

import (
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/brokers"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
)

// withDefaultReplicas returns a release's manifest as a new topic on NATS has it. Any other manifest stays as it is.
func withDefaultReplicas(t *testing.T, text string) string {
	t.Helper()
	m, err := brokers.All.Decode([]byte(text))
	testkit.Must(t, err)

	q := m.WorkQueue.JetStream
	if q == nil || q.StreamSettings[natstopology.Replicas] != "1" {
		return text
	}
	q.StreamSettings = natstopology.WithReplicas(q.StreamSettings, natstopology.DefaultReplicas)
	m.Fingerprint = m.Digest()
	return string(m.Encode())
}
