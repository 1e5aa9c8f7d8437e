package command

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/verify"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/brokers"
)

func (a *app) verifyCommand() *cobra.Command {
	var showAll, isStrict bool
	var acknowledged []string
	cmd := &cobra.Command{
		Use: "verify MANIFEST...", Short: "Check the broker for drift from the manifests",
		Long: `Verify compares the queues, exchanges and bindings in each manifest with the broker. It changes
nothing.

On RabbitMQ, it reports missing objects, drifted arguments and their effect on messages, policy
overrides, hold queues with consumers, and messages that wait for a missing dead-letter target. It
also lists bindings that the manifest lacks, which do not change the exit code. It needs the user
tag "management" and any permission in the vhost.

On Amazon SQS, it reports missing queues, drifted attributes, and dead-letter or parked queues that
refuse messages or delete them early. It needs sqs:GetQueueAttributes.

On NATS, it reports missing streams and consumers, and drifted settings with their effect. It needs
the permissions of the role operator.

On Redis, it reports missing streams and groups, and keys that expire or have another type. It warns
about lost or abandoned pending messages, and about eviction and persistence if it may read them.

On Kafka, it reports missing topics, drifted partitions and configs, and hold, replay, dead-letter
or parked topics that lose or refuse records. It needs the ACLs of the role operator.

Each cause is explained once, with the objects that it affects. Losses come first.

An object that the user cannot read is reported as unknown, with the reason, and never as missing.

Verify warns about hazards: settings and objects that the manifest does not state, and that delete,
duplicate or stop messages. An example is a dead-letter queue with a TTL. Other settings of that
kind are notes. If NATS or Kafka has only one node, a single replica is no hazard.

The exit code is 0 if every object was checked and matches, 1 if not, and 2 after an error. With
--strict, it is also 1 if there is a hazard. A manifest does not have acknowledge_warnings, so pass
the same names with --acknowledge.`,
		Example: `  terraform output -raw orders_manifest | redeliver verify -
  redeliver verify --output json manifests/*.json
  redeliver verify --strict --acknowledge policy:host-limits manifests/*.json`,
		Args: manifestArgs(1, 0),
		RunE: func(cmd *cobra.Command, args []string) error {
			manifests, err := a.manifests(cmd.Context(), args)
			if err != nil {
				return err
			}
			reports, err := a.verify(cmd.Context(), manifests)
			if err != nil {
				return err
			}

			for i := range reports {
				reports[i].Acknowledge(acknowledged)
			}
			return a.printReports(manifests, reports, reportOptions{showAll: showAll, isStrict: isStrict})
		},
	}
	cmd.Flags().BoolVar(&showAll, "all", false, "also list objects that match")
	cmd.Flags().BoolVar(&isStrict, "strict", false, "also exit with 1 for a hazard")
	cmd.Flags().StringArrayVar(&acknowledged, "acknowledge", nil, "accept the hazards with this `name`; repeatable")
	return a.addConnectionFlags(cmd)
}

func (a *app) verify(ctx context.Context, manifests []topology.Manifest) ([]verify.Report, error) {
	reports := make([]verify.Report, len(manifests))
	for i, m := range manifests {
		topic, err := a.brokers.Open(ctx, m)
		if err != nil {
			return nil, err
		}
		if reports[i], err = topic.Verify(ctx); err != nil {
			return nil, fmt.Errorf("verifying topic %q %s: %w", m.Topic, sanitize(brokers.All.Location(m)), err)
		}
	}
	return reports, nil
}

// reportOptions are the flags of verify that change its output.
type reportOptions struct{ showAll, isStrict bool }

func (o reportOptions) passes(r verify.Report) bool {
	return r.AllPresent() && (!o.isStrict || len(r.Hazards) == 0)
}

// failingHazards returns the hazards for which a report does not pass.
func (o reportOptions) failingHazards(r verify.Report) []topology.Finding {
	if o.isStrict {
		return r.Hazards
	}

	var hazards []topology.Finding
	for _, object := range r.Objects {
		for _, effect := range object.OverriddenBy {
			hazards = append(hazards, effect.Hazard(object.Name))
		}
	}
	return hazards
}

func (a *app) printReports(manifests []topology.Manifest, reports []verify.Report, options reportOptions) error {
	allMatch := true
	views := make([]ops.VerifyView, len(reports))
	for i, r := range reports {
		allMatch = allMatch && options.passes(r)
		views[i] = ops.NewVerifyView(r)
	}
	if a.json() {
		return cmp.Or(a.printJSON(views), findingsIf(!allMatch))
	}

	var found, hazards []topology.Finding
	var unseen, notes []string
	for i, r := range reports {
		a.printVerdict(brokers.All.Location(manifests[i]), r, options)

		found = append(found, r.Findings()...)
		hazards = append(hazards, options.failingHazards(r)...)
		unseen = topology.Union(unseen, r.Unseen)
		notes = append(notes, r.Notes...)
	}

	a.printf("%s", a.findingPrinter(describeSubject).Print(found))
	if len(hazards) > 0 {
		a.printf("\nTo accept these hazards, add %s\n", sanitize(acknowledgeFlags(hazards)))
	}

	if len(found) > 0 && len(unseen)+len(notes) > 0 {
		a.printf("\n")
	}
	for _, text := range unseen {
		a.printf("%s %s\n", a.styled(yellow, "not checked:"), sanitize(text))
	}
	a.printf("%s", a.notes(notes))
	return findingsIf(!allMatch)
}

// describeSubject names the object of a finding of verify, or else its topic.
func describeSubject(f topology.Finding) string {
	switch {
	case f.Kind == "":
		return "topic " + f.Topic
	case strings.Contains(f.Object, f.Topic):
		return f.Kind + " " + f.Object
	}
	return f.Kind + " " + f.Object + " of topic " + f.Topic
}

var statusStyles = map[verify.Status]style{
	verify.Present: green, verify.Missing: red, verify.Drifted: red, verify.Unknown: yellow,
}

// printVerdict prints a topic's result, its objects that could not be read, and its bindings that the manifest lacks.
// With showAll, it lists all objects.
func (a *app) printVerdict(location string, r verify.Report, options reportOptions) {
	counts := map[verify.Status]int{}
	t := table{indent: "  "}
	for _, o := range r.Objects {
		counts[o.Status]++
		if o.Status == verify.Unknown || options.showAll {
			t.add(cell{string(o.Status), statusStyles[o.Status]}, cell{text: string(o.Kind)}, cell{text: sanitize(o.Name)},
				cell{ops.RoleName(o.Role), dim})
		}
	}

	verdict := cell{"OK", green}
	if !options.passes(r) {
		verdict = cell{"failed verification", red}
	}
	a.printf("topic %s %s: %s (%s)\n%s", a.styled(bold, sanitize(r.Topic)), sanitize(location),
		a.styled(verdict.style, verdict.text), formatStatusCounts(counts), t.render(a))

	for _, b := range r.ExtraBindings {
		a.printf("  %s binding %s\n", a.styled(yellow, "not in the manifest:"), sanitize(b.Describe()))
	}
}

// acknowledgeFlags returns the flags that accept these hazards, for a shell.
func acknowledgeFlags(hazards []topology.Finding) string {
	var flags []string
	for _, h := range hazards {
		flags = append(flags, "--acknowledge "+ops.ShellQuote(h.ID()))
	}

	slices.Sort(flags)
	return strings.Join(slices.Compact(flags), " ")
}

// formatStatusCounts formats the number of objects with each status, such as "3 present, 1 missing".
func formatStatusCounts(counts map[verify.Status]int) string {
	var parts []string
	for _, s := range []verify.Status{verify.Present, verify.Missing, verify.Drifted, verify.Unknown} {
		if n := counts[s]; n > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", n, s))
		}
	}
	return strings.Join(parts, ", ")
}
