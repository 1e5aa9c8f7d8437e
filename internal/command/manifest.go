package command

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/brokers"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/manifestdiff"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

func (a *app) manifestCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "manifest", Short: "Show, check and compare manifests",
		Example: "  redeliver manifest show orders.json\n  redeliver manifest validate manifests/*.json\n  redeliver manifest diff before.json after.json",
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) > 0 {
				return usagef("unknown command %q: use show, validate, diff or digest", args[0])
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(a.showCommand(), a.validateCommand(), a.diffCommand(), a.digestCommand())
	return cmd
}

func (a *app) showCommand() *cobra.Command {
	return &cobra.Command{
		Use: "show MANIFEST...", Short: "Show the contents of manifests",
		Long: `Show prints each manifest's queues, arguments, exchanges, bindings and retry policy.
With --output json it prints the manifest itself, or a list if there are several.`,
		Example: "  redeliver manifest show orders.json",
		Args:    manifestArgs(1, 0),
		RunE: func(cmd *cobra.Command, args []string) error {
			manifests, err := a.manifests(cmd.Context(), args)
			if err != nil {
				return err
			}
			if a.json() {
				if len(manifests) == 1 {
					return a.printJSON(manifests[0])
				}
				return a.printJSON(manifests)
			}
			for i, m := range manifests {
				if i > 0 {
					a.printf("\n")
				}
				a.printManifest(m)
			}
			return nil
		},
	}
}

func (a *app) printManifest(m topology.Manifest) {
	a.printf("topic %s %s, convention %s: %s\n",
		a.styled(bold, sanitize(m.Topic)), sanitize(brokers.All.Location(m)), m.Convention, ops.PolicyText(m))
	summary := table{indent: "  "}
	addRow := func(name, text string) { summary.add(cell{name, dim}, cell{text: sanitize(text)}) }
	if len(m.Retry.Delays) > 0 {
		addRow("delays", topology.JoinDurations(m.Retry.Delays))
	}
	if m.Retry.DelayMin > 0 {
		addRow("delays", fmt.Sprintf("%s per retry, at most %s", m.Retry.DelayMin, m.Retry.DelayMax))
	}
	if m.Retry.HoldFrom > 0 {
		addRow("hold from", m.Retry.HoldFrom.String())
	}
	if m.Retry.GiveUpAfter > 0 {
		addRow("give up after", m.Retry.GiveUpAfter.String())
	}
	addRow("final failure", map[topology.FinalMode]string{
		topology.FinalBroker: "rejected", topology.FinalPublish: "published to the dead-letter queue",
	}[m.Final])
	addRow("unreadable", map[topology.ParkMode]string{
		topology.ParkReject: "rejected", topology.ParkPublish: "published to the parked queue",
	}[m.Park])
	addRow("fingerprint", m.Fingerprint)
	a.printf("%s\n", summary.render(a))
	t := table{indent: "  ", head: []string{"KIND", "NAME", "DETAILS"}}
	objects := rmqtopology.ObjectsOf(m)
	if len(objects.Queues) == 0 { // not RabbitMQ: the queues have attributes instead of arguments
		for _, q := range ops.QueuesOf(m) {
			t.add(cells(ops.RoleName(q.Role), sanitize(q.Name), sanitize(attributesText(q.Manifest)))...)
		}
	}
	for _, e := range objects.Exchanges {
		t.add(cells("exchange", sanitize(e.Name), e.Type)...)
	}
	for _, q := range objects.Queues {
		details := []string{string(q.Type)}
		for _, key := range slices.Sorted(maps.Keys(q.Arguments)) {
			if key != rmqtopology.ArgQueueType {
				details = append(details, key+"="+topology.CanonicalJSON(q.Arguments[key]))
			}
		}
		t.add(cells(ops.RoleName(q.Role), sanitize(q.Name), sanitize(strings.Join(details, " ")))...)
	}
	for _, b := range objects.Bindings {
		t.add(cells("binding", sanitize(b.Source+" -> "+b.Destination), sanitize(b.RoutingKey))...)
	}
	a.printf("%s", t.render(a))
}

// attributesText describes, on one line, a queue of a broker other than RabbitMQ.
func attributesText(q topology.ManifestQueue) string {
	if stream := q.Stream(); stream != nil {
		return stream.String()
	}
	out := []string{string(q.Type), q.ARN}
	for _, name := range slices.Sorted(maps.Keys(q.Attributes)) {
		out = append(out, name+"="+q.Attributes[name])
	}
	return strings.Join(out, " ")
}

func (a *app) validateCommand() *cobra.Command {
	return &cobra.Command{
		Use: "validate MANIFEST...", Short: "Check that manifests are valid",
		Long: `Validate checks manifests as a consumer does. It reports a version that is too new, a field that is
unknown or missing, and edited names or arguments.

A file can be one manifest, a state file, or the output of "terraform output" or
"terraform show -json". Validate lists every manifest in it.

The exit code is 1 if a manifest is invalid, and 2 if a file cannot be read or is too large.`,
		Example: "  redeliver manifest validate manifests/*.json\n  terraform show -json | redeliver manifest validate -",
		Args:    manifestArgs(1, 0),
		RunE: func(cmd *cobra.Command, args []string) error {
			type result struct {
				File    string `json:"file"`
				Address string `json:"address,omitempty"`
				Topic   string `json:"topic,omitempty"`
				Valid   bool   `json:"valid"`
				Error   string `json:"error,omitempty"`
			}
			sources, err := a.sources(cmd.Context(), args...)
			if err != nil {
				return err
			}
			results := make([]result, len(sources))
			allValid := true
			for i, s := range sources {
				m, err := s.decode()
				if errors.As(err, new(topology.TooLargeError)) {
					return fmt.Errorf("%s: %w", s.name(), err)
				}
				results[i] = result{File: s.file, Address: s.address, Topic: m.Topic, Valid: err == nil, Error: errorText(err)}
				allValid = allValid && err == nil
			}
			if a.json() {
				return cmp.Or(a.printJSON(results), findingsIf(!allValid))
			}
			for i, v := range results {
				if v.Valid {
					a.printf("%s: %s, topic %s\n", sanitize(sources[i].name()), a.styled(green, "valid"), sanitize(v.Topic))
				} else {
					a.printf("%s: %s: %s\n", sanitize(sources[i].name()), a.styled(red, "invalid"), sanitize(v.Error))
				}
			}
			return findingsIf(!allValid)
		},
	}
}

func (a *app) digestCommand() *cobra.Command {
	return &cobra.Command{
		Use: "digest MANIFEST...", Short: "Print the digest that consumers report for a manifest",
		Long: `Digest identifies a whole manifest, including its retry policy and a pause. Consumers report the
same digest in their health and in the metric redeliver_policy_info. With several manifests, each
line also names the topic.`,
		Example: "  redeliver manifest digest orders.json",
		Args:    manifestArgs(1, 0),
		RunE: func(cmd *cobra.Command, args []string) error {
			manifests, err := a.manifests(cmd.Context(), args)
			if err != nil {
				return err
			}
			type digest struct {
				Topic  string `json:"topic"`
				Policy string `json:"policy"`
			}
			digests := make([]digest, len(manifests))
			for i, m := range manifests {
				digests[i] = digest{m.Topic, m.PolicyDigest()}
			}
			switch {
			case a.json():
				return a.printJSON(digests)
			case len(digests) == 1:
				a.printf("%s\n", digests[0].Policy)
			default:
				for _, d := range digests {
					a.printf("%s  %s\n", d.Policy, sanitize(d.Topic))
				}
			}
			return nil
		},
	}
}

func (a *app) diffCommand() *cobra.Command {
	return &cobra.Command{
		Use: "diff OLD_MANIFEST NEW_MANIFEST", Short: "Compare two manifests",
		Long: `Diff lists added and removed objects, changed queue arguments with their effect on messages, and all
other changed fields. The exit code is 1 if the manifests differ.

If consumers need the new manifest, diff says when to redeploy them. In JSON this is the last entry:
"what" is "redeploy", and "new" is "after_apply", "before_apply" or "stop_first".`,
		Example: "  redeliver manifest diff before.json after.json",
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != 2 {
				return usagef("diff needs two manifests, but got %d: name the old one and the new one", len(args))
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			before, err := a.manifest(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			after, err := a.manifest(cmd.Context(), args[1])
			if err != nil {
				return err
			}
			changes := manifestdiff.Between(before, after)
			redeploy := brokers.All.Redeploy(before, after)
			needsRedeploy := redeploy.Order != topology.RedeployNotNeeded
			if a.json() {
				if needsRedeploy {
					changes = append(changes, manifestdiff.Change{
						What: "redeploy", New: string(redeploy.Order), Meaning: redeploy.Advice(),
					})
				}
				return cmp.Or(a.printJSON(changes), findingsIf(len(changes) > 0))
			}
			a.printChanges(changes)
			if needsRedeploy {
				a.printf("\n%s\n", a.styled(yellow, "Consumers must be redeployed:"))
				for line := range strings.SplitSeq(redeploy.Advice(), "\n") {
					a.printf("  %s\n", sanitize(line))
				}
			}
			return findingsIf(len(changes) > 0)
		},
	}
}

func (a *app) printChanges(changes []manifestdiff.Change) {
	if len(changes) == 0 {
		a.printf("the manifests are equivalent\n")
		return
	}
	for _, c := range changes {
		switch {
		case c.Old == "":
			text := c.What
			if c.New != "there" {
				text += " = " + c.New
			}
			a.printf("%s\n", a.styled(green, "+ "+sanitize(text)))
		case c.New == "":
			text := c.What
			if c.Old != "there" {
				text += " = " + c.Old
			}
			a.printf("%s\n", a.styled(red, "- "+sanitize(text)))
		default:
			a.printf("%s\n", a.styled(yellow, "~ "+sanitize(c.What+": "+c.Old+" -> "+c.New)))
		}
		if c.Meaning != "" {
			a.printf("    %s\n", sanitize(c.Meaning))
		}
	}
}
