package rmqchange

import (
	"strings"
	"testing"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
)

// Terraform plans two resources in either order.
func TestClaimsConflict(t *testing.T) {
	t.Parallel()
	type plan func(*Runtime, *diag.Diagnostics)
	queue := func(before, after string, adopts bool) plan {
		return func(rt *Runtime, diags *diag.Diagnostics) {
			rt.Claim(QueueObjects("/", strings.Fields(before)), QueueObjects("/", strings.Fields(after)), adopts, diags)
			if after == "" {
				rt.RefuseClaimedTarget("/", before, diags)
			}
		}
	}
	topic := func(rt *Runtime, diags *diag.Diagnostics) { rt.ClaimTarget("/", "t", "q", diags) }
	creates, keeps, destroys := queue("", "q", false), queue("q", "q", false), queue("q", "", false)
	const two = `Two resources have "q"`
	for i, test := range []struct {
		a, b plan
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
		for _, order := range [][]plan{{test.a, test.b}, {test.b, test.a}} {
			rt, got := NewRuntime(tfutil.NewRun(types.StringNull(), types.StringNull())), ""
			var diags diag.Diagnostics
			for _, claim := range order {
				claim(rt, &diags)
			}
			for _, d := range diags {
				got += d.Summary()
			}
			if got != test.want {
				t.Errorf("case %d: %q, want %q", i, got, test.want)
			}
		}
	}
}
