package rmqplan

import (
	"slices"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/impact"
)

func TestRisks(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		kind               impact.Kind
		accepted, isDelete bool
		want               string
	}{
		{impact.Discards, false, false, "Error: The change of a policy loses|Fix. To accept|set allow_message_loss"},
		{impact.Discards, true, false, "Warning: The change of a policy loses"},
		{impact.Deletes, false, true, "Error: The change of a policy removes|Keep the policy|apply delete_non_empty"},
		{impact.Conflict, false, false, "Error: The policy conflicts|Fix."},
		{impact.Tie, false, false, "Error: Two policies have the same priority"},
		{impact.Surprise, false, false, "Warning: The policy may not do"},
	} {
		risks := slices.Repeat([]impact.Risk{{Kind: test.kind, Accepted: test.accepted, Problem: "p", Fix: "Fix"}}, 12)
		expect(t, "risks", CheckRisks("/", impact.Change{Old: "p"}, risks, test.isDelete), test.want+"|- p\n- and 9 more")
	}
	other := []impact.Risk{{Kind: impact.Discards, OtherPolicy: "q"}}
	expect(t, "another's risk", CheckRisks("/", impact.Change{Old: "p"}, other, false),
		`Error: The change of a policy loses|policy "q" needs allow_message_loss`)
	expect(t, "no risk", CheckRisks("/", impact.Change{}, nil, false), "")
}
