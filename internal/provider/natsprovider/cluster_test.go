package natsprovider_test

import (
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/natstest"
)

// A cluster advertises only its running servers, but also places a replica on an absent server.
func TestReplicasWithAServerAway(t *testing.T) {
	t.Parallel()
	w := newWorkspace(t, natstest.Options{Nodes: 3})
	w.Provider = `nats = { url = "` + strings.Split(w.server.URL(), ",")[0] + `" }`
	w.Configure(dlq("replicas = 3")).Apply()
	w.Must(w.server.Stop(2))
	w.Configure(dlq("replicas = 3"), orders("replicas = 5")).PlanFails().Says("only 2 running servers")
	w.Configure(dlq("replicas = 3"), orders("replicas = 3")).Apply().Says("1 added")
}
