package rmqchange

import (
	"strings"
	"testing"

	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/each"
)

// Terraform plans two resources in either order.
func TestClaimsConflict(t *testing.T) {
	t.Parallel()
	queue := func(before, after string, adopts bool) rmqplan.Edit {
		owned := func(name string) rmqplan.OwnedQueue { return rmqplan.OwnedQueue{VHost: "/", Name: name} }
		e := rmqplan.Edit{Resource: rmqplan.Resource{VHost: "/", Adopt: adopts}}
		e.Removal.Before = each.Map(strings.Fields(before), owned)
		e.Removal.After = each.Map(strings.Fields(after), owned)

		if after == "" {
			e.Removal.Destroyed = true
			e.Target = &rmqplan.Target{VHost: "/", Queue: before}
		}
		return e
	}
	topic := queue("", "t", false)
	topic.Topic = &rmqplan.TopicEdit{Name: "t", DeadLetterQueue: "q"}

	creates, keeps, destroys := queue("", "q", false), queue("q", "q", false), queue("q", "", false)
	const two = `Two resources have "q"`
	for i, test := range []struct {
		a, b rmqplan.Edit
		want string
	}{
		{creates, creates, two},
		{creates, keeps, two},
		{creates, destroys, two},
		{creates, queue("q", "r", false), two},
		{keeps, destroys, two},
		{queue("r", "q", true), destroys, two},
		{creates, queue("", "r", false), ""},
		{queue("", "q", true), destroys, ""},
		{queue("r", "q", true), keeps, ""},
		{topic, destroys, `Topic "t" needs queue "q"`},
		{topic, queue("q", "r", false), ""},
	} {
		for _, order := range [][]rmqplan.Edit{{test.a, test.b}, {test.b, test.a}} {
			rt, got := NewRuntime(tfutil.NewRun(types.StringNull(), types.StringNull())), ""
			for _, e := range order {
				g := rt.QueueGatherer(&e)
				g.read(t.Context())
				for _, f := range e.Judge(g.Facts) {
					got += f.Title
				}
			}
			if got != test.want {
				t.Errorf("case %d: %q, want %q", i, got, test.want)
			}
		}
	}
}
