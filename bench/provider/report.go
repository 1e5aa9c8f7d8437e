package main

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/redeliver/terraform-provider-redeliver/bench/results"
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

// report prints the figures and writes them. The parameter actual was measured with the real provider, idle with a
// provider that does nothing, and bare by resending the requests without Terraform. The figures in pause say how long
// consumers stalled during a queue migration.
func report(
	o options, out io.Writer, b *broker, actual, idle *measurement, bare bareTimes, pause []results.Figure,
) error {
	resources := float64(o.topics * resourcesPerTopic)
	terraformTime, writes := idle.apply.elapsed.Seconds(), bare.writes.Seconds()
	goalApply := terraformTime + goalRatio*writes
	figures := []results.Figure{
		figure("plan_requests", float64(len(actual.plan.requests)), "requests; baseline: resources", resources),
		figure("apply_wall", actual.apply.elapsed.Seconds(), "s; baseline: terraform's own time and the bare writes",
			terraformTime+writes),
		figure("apply_wall_to_goal", actual.apply.elapsed.Seconds(), "s; baseline: the goal", goalApply),
		figure("plan_wall", actual.plan.elapsed.Seconds(), "s; baseline: terraform's own time and the bare reads",
			idle.plan.elapsed.Seconds()+bare.reads.Seconds()),
		figure("destroy_wall", actual.destroy.elapsed.Seconds(), "s; baseline: the bare deletes", bare.deletes.Seconds()),
		figure("destroy_requests", float64(len(actual.destroy.requests)), "requests; baseline: resources", resources),
		figure("destroy_without_amqp", actual.destroyWithoutAMQP.elapsed.Seconds(), "s; baseline: with amqp_endpoints",
			actual.destroy.elapsed.Seconds()),
		figure("peak_memory", float64(actual.peakMemory), "bytes; baseline: a provider that does nothing",
			float64(idle.peakMemory)),
	}
	if o.skipDestroy {
		figures = slices.DeleteFunc(figures, func(f results.Figure) bool { return strings.HasPrefix(f.Name, "destroy_") })
	}
	if !o.withoutAMQP {
		figures = slices.DeleteFunc(figures, func(f results.Figure) bool { return f.Name == "destroy_without_amqp" })
	}
	memory := figures[len(figures)-1].Value
	goals := map[string]string{
		"plan_requests": verdict(figures[0].Value, goalRequests, "%.0f"),
		"apply_wall":    verdict(figures[1].Value, goalApply, "%.1f"),
		"peak_memory":   verdict(memory, goalMemory, "%.0f"),
		// The goal is in seconds, like the figure's value.
		"destroy_without_amqp": verdict(actual.destroyWithoutAMQP.elapsed.Seconds(),
			goalRatio*actual.destroy.elapsed.Seconds(), "%.1f"),
	}
	countByIsWrite := map[bool]int{}
	for _, r := range actual.apply.requests {
		countByIsWrite[r.isWrite()]++
	}
	fmt.Fprintf(out, "\nRabbitMQ %s: %d topics, %d resources, %d queues. The apply sent %d writes and %d reads; terraform's own time %.1f s, its writes bare %.1f s.\n\n",
		b.version, o.topics, o.topics*resourcesPerTopic, o.topics*queuesPerTopic,
		countByIsWrite[true], countByIsWrite[false], terraformTime, writes)
	return writeFigures(o, out, append(figures, pause...), goals)
}

// writeFigures prints a table of figures with their goals, and writes the results.
func writeFigures(o options, out io.Writer, figures []results.Figure, goals map[string]string) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "figure\tvalue\tbaseline\tratio\tunit\tgoal")
	for _, f := range figures {
		fmt.Fprintf(w, "%s\t%.1f\t%.1f\t%.3f\t%s\t%s\n", f.Name, f.Value, f.Baseline, f.Ratio, f.Unit, goals[f.Name])
	}
	if err := w.Flush(); err != nil || o.output == "" {
		return err
	}
	return results.Write(o.output, figures)
}

func figure(name string, value float64, unit string, baseline float64) results.Figure {
	f := results.Figure{Name: name, Value: value, Unit: unit, Baseline: baseline}
	if baseline > 0 { // else it was not measured
		f.Ratio = value / baseline
	}
	return f
}

func verdict(value, limit float64, format string) string {
	if value <= limit {
		return fmt.Sprintf("at most "+format+": reached", limit)
	}
	return fmt.Sprintf("at most "+format+": MISSED", limit)
}
