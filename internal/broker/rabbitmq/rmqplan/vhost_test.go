package rmqplan

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

func TestVHostSettings(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		defaultType   string
		isProtected   bool
		version, want string
	}{
		{"quorum", false, "3.10.8", `default_queue_type of vhost "v" needs RabbitMQ 3.11`},
		{"quorum", false, "3.11.0", "<nil>"},
		{"classic", false, "3.10.8", "<nil>"},
		{"", true, "4.0.9", `deletion_protection of vhost "v" needs RabbitMQ 4.1`},
		{"", true, "4.1.0", "<nil>"},
	} {
		err := RefuseVHostSettings("v", test.defaultType, test.isProtected, test.version)
		if !strings.HasPrefix(fmt.Sprint(err), test.want) {
			t.Errorf("%v: %v", test, err)
		}
	}
}

func TestVHostRemoval(t *testing.T) {
	t.Parallel()
	one, many := []string{"q"}, slices.Repeat([]string{"q"}, 11)
	for want, v := range map[string]VHostRemoval{
		`Error: Vhost "v" is protected`:                      {IsProtected: true},
		`Error: Vhost "v" has queues|replaces|the queue "q"`: {IsRename: true, Queues: one},
		"": {IsRename: true},
		`Error: Vhost "v" has queues|"q" in use|delete_non_empty`: {Queues: many, InUse: one},
		`Warning: Vhost "v" has queues|Apply refuses`:             {Queues: many, InUse: one, IsUpdatePlan: true},
		`Warning: Vhost "v" has queues|with it 11 queues`:         {Queues: many},
	} {
		v.Name = "v"
		expect(t, fmt.Sprint(v), v.Check(), want)
	}
}

func TestDefaultTypeChange(t *testing.T) {
	t.Parallel()
	queues := []rmqtopology.Queue{{Name: "a", Type: "classic"}, {Name: "b", Type: "quorum"}, {Name: "c", Type: "classic"}}
	rules{`Warning[default_queue_type]: Existing queues have the old|stays "classic" for the queues "a", "c".`: {
		VHostFacts{OldType: "classic", Lasting: queues}.Check(),
		VHostFacts{OldType: "classic", Lasting: queues[1:2]}.Check(),
	}}.check(t)
}
