package main

import (
	"github.com/redeliver/terraform-provider-redeliver/bench/harness"
)

// goalRequests limits the requests of a plan without changes, and goalMemory the provider's memory.
//
// goalRatio limits two ratios. The first is an apply's time minus Terraform's overhead, divided by the time that the
// same writes take without Terraform. The second is a destroy's time without AMQP endpoints, divided by its time with
// them.
const (
	goalRequests = 20
	goalRatio    = 1.5
	goalMemory   = 300 << 20
)

// estateFigures compares three measurements: actual is with the real provider, idle with a provider that does nothing,
// and bare from resending the requests without Terraform.
func estateFigures(o options, actual, idle *measurement, bare bareTimes) []harness.Figure {
	resources := float64(o.topics * resourcesPerTopic)
	terraformTime, writes := idle.apply.elapsed.Seconds(), bare.writes.Seconds()
	apply, destroy := actual.apply.elapsed.Seconds(), actual.destroy.elapsed.Seconds()
	goalApply := terraformTime + goalRatio*writes
	requests := func(name string, p phase) harness.Figure {
		return harness.Single(name, "requests; baseline: resources", float64(len(p.requests)), resources)
	}
	figures := []harness.Figure{
		requests("plan_requests", actual.plan).AtMost(goalRequests),
		requests("apply_requests", actual.apply),
		harness.Single("apply_wall", "s; baseline: terraform's own time and the bare writes",
			apply, terraformTime+writes).AtMost(goalApply),
		harness.Single("apply_wall_to_goal", "s; baseline: the goal", apply, goalApply),
		harness.Single("apply_wall_to_terraform", "s; baseline: terraform's own time", apply, terraformTime),
		harness.Single("plan_wall", "s; baseline: terraform's own time and the bare reads",
			actual.plan.elapsed.Seconds(), (idle.plan.elapsed + bare.reads).Seconds()),
	}
	if !o.skipDestroy {
		figures = append(figures,
			harness.Single("destroy_wall", "s; baseline: the bare deletes", destroy, bare.deletes.Seconds()),
			requests("destroy_requests", actual.destroy))
	}
	if !o.skipDestroy && o.withoutAMQP {
		figures = append(figures, harness.Single("destroy_without_amqp", "s; baseline: with amqp_endpoints",
			actual.destroyWithoutAMQP.elapsed.Seconds(), destroy).AtMost(goalRatio*destroy))
	}
	return append(figures, harness.Single("peak_memory", "bytes; baseline: a provider that does nothing",
		actual.peakMemory, idle.peakMemory).AtMost(goalMemory))
}
