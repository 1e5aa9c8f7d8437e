package driftsearch

import (
	"fmt"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/drift"
)

// outcome is the label of a count.
type outcome string

const (
	changesMade     outcome = "changes"
	silentInPlan    outcome = "silent in the plan"
	silentInVerify  outcome = "silent in verify"
	effectsProved   outcome = "effects proved with messages"
	changesRepaired outcome = "repaired"
	repairsRefused  outcome = "refused with advice, which was followed"
	repairsFailed   outcome = "repairs failed"
	messagesCounted outcome = "messages before the repair"
	messagesLost    outcome = "messages lost"
	stepsFailed     outcome = "steps of the driver failed"
)

func violationsOf(promise string) outcome { return outcome("violations of " + promise) }

// tally counts the outcomes of a search.
type tally map[outcome]int

func (t tally) String() string {
	var b strings.Builder
	for _, o := range []outcome{
		changesMade,
		outcome(drift.KindManaged), outcome(drift.KindHazard), outcome(drift.KindTolerated),
		outcome(drift.KindUnchecked),
		silentInPlan, silentInVerify, effectsProved, changesRepaired, repairsRefused, repairsFailed,
		messagesCounted, messagesLost, stepsFailed,
		violationsOf("D1"), violationsOf("D2"), violationsOf("D3"), violationsOf("D4"),
	} {
		fmt.Fprintf(&b, "%5d %s\n", t[o], o)
	}
	return b.String()
}
