package rmqplan

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// expect checks that the findings fold into one, whose text begins with want, or none if want is "". The text is
// "Error" or "Warning", the attribute in brackets if there is one, and the summary. The detail must contain each part
// of want that follows a "|".
func expect(t *testing.T, name string, found Findings, want string) {
	t.Helper()
	found = found.Fold()
	if want == "" || len(found) != 1 {
		if want != "" || len(found) > 0 {
			t.Errorf("%s: found %+v, want %q", name, found, want)
		}
		return
	}
	f, head := found[0], "Warning"
	if f.Refuses() {
		head = "Error"
	}
	if f.Attribute != "" {
		head += "[" + f.Attribute + "]"
	}
	parts, detail := strings.Split(want, "|"), f.String()
	if !strings.HasPrefix(head+": "+f.Title, parts[0]) || strings.Contains(detail, "%!") ||
		slices.ContainsFunc(parts[1:], func(part string) bool { return !strings.Contains(detail, part) }) {
		t.Errorf("%s: found %+v, want %q", name, f, want)
	}
}

// rules maps the text of a finding, as [expect] takes it, to the case that has it and the nearest cases that pass.
type rules map[string][]Findings

func (rs rules) check(t *testing.T) {
	t.Helper()
	for want, cases := range rs {
		expect(t, "reported", cases[0], want)
		for _, found := range cases[1:] {
			expect(t, "beside "+want, found, "")
		}
	}
}

func TestARefusalHidesTheWarnings(t *testing.T) {
	t.Parallel()
	found := Findings{newWarning("Will be recreated", ""), newRefusal("Refused", "Why.")}
	expect(t, "refused", found, "Error: Refused|Why.")
}

func TestHazardsOfOneCauseFoldWithTheNamesThatAreNotAcknowledged(t *testing.T) {
	t.Parallel()
	hazard := func(queue, key string) topology.Finding {
		return topology.Finding{
			Rule: WarningPolicy, Key: key, Title: "Expires", Object: queue, Effect: fmt.Sprintf("Queue %q expires.", queue),
		}
	}
	found := hazards([]topology.Finding{hazard("a", "p"), hazard("b", "p"), hazard("c", "r"), hazard("d", "s")})

	expect(t, "some", found.Unacknowledged([]string{"policy:r"}),
		`Warning: Expires|Queue "a" expires.|2 more: "b", "d".|acknowledge_warnings = ["policy:p", "policy:s"].`)
	expect(t, "all", found.Unacknowledged([]string{"policy"}), "")
}

func TestAdviceOnOtherResourcesEndsAFoldedHazardOnce(t *testing.T) {
	t.Parallel()
	found := Findings{newHazard(WarningPolicy, "Deletes", "A TTL."), newHazard(WarningPolicy, "Deletes", "A limit.")}

	detail := found.provisional().Fold()[0].Effect
	if strings.Count(detail, "depends_on") != 1 || !strings.HasSuffix(detail, "that resource.") {
		t.Errorf("the detail is %q", detail)
	}
}
