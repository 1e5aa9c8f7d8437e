package rmqadmin

import (
	"bytes"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/definitions"
)

// describeSnapshot leaves out the fields that only a live broker reports.
func describeSnapshot(s definitions.Snapshot) string {
	text := fmt.Sprintln(s.Version, s.Exchanges, s.Bindings, s.Dangling)
	for _, q := range s.Queues {
		text += fmt.Sprintln(q.Name, q.Type, q.Durable, q.AutoDelete, q.Arguments)
	}
	for _, p := range s.Policies {
		text += fmt.Sprintln(p, p.Pattern, p.ApplyTo, p.Priority, p.Definition)
	}
	return text
}

func TestSnapshotEqualsExport(t *testing.T) {
	t.Parallel()
	c, b, vhost := live(t, nil)
	makeExchange(t, c, vhost, "dlx", "topic")
	makeQueue(t, c, vhost, "work", rmqtopology.Quorum, topology.Arguments{rmqtopology.ArgDeadLetterExchange: "dlx"})
	for i := range 10 {
		makeQueue(t, c, vhost, fmt.Sprint("dead", i), rmqtopology.Classic, nil)
	}
	bind(t, c, vhost, bindingTo("dlx", "dead0", "#"))
	testkit.Must(t, c.PutPolicy(t.Context(), vhost, rmqtopology.Policy{
		Name: "ttl", Pattern: "^dead", ApplyTo: "queues", Priority: 3, Definition: topology.Arguments{"message-ttl": 5},
	}))
	rmqtest.Request(t, b, http.MethodPut, "/api/operator-policies/"+url.PathEscape(vhost)+"/cap",
		map[string]any{"pattern": ".", "apply-to": "queues", "definition": map[string]int{"max-length": 7}})

	user, password := rmqtest.User(t, b, vhost, "^$", "^$", "^$", "management")
	reader := liveClient(t, b, func(cfg *Config) { cfg.Username, cfg.Password = user, password })
	got, err := reader.Snapshot(t.Context(), vhost)
	testkit.Must(t, err)
	if len(got.Queues) != 11 || len(got.Policies) != 2 || got.Queues[0].Consumers == nil || reader.Requests() > 10 {
		t.Fatalf("%d requests read %s", reader.Requests(), describeSnapshot(got))
	}
	if names, err := reader.VHosts(t.Context()); err != nil || !slices.Equal(names, []string{vhost}) {
		t.Errorf("the vhosts are %q: %v", names, err)
	}

	_, export := rmqtest.Request(t, b, http.MethodGet, "/api/definitions/"+url.PathEscape(vhost), nil)
	read, err := definitions.Read(bytes.NewReader(export))
	testkit.Must(t, err)
	if describeSnapshot(read[0]) != describeSnapshot(got) {
		t.Errorf("the export has\n%s\nthe broker has\n%s\n%s", describeSnapshot(read[0]), describeSnapshot(got), export)
	}
}
