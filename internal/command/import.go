package command

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops/importconfig"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops/rmqops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/plural"
)

// importFlags holds the flags of import-config.
type importFlags struct {
	importconfig.Options
	vhost, file string
}

func (a *app) importCommand() *cobra.Command {
	var f importFlags
	conventions := asStrings(topology.ConventionsAndCustom())
	cmd := &cobra.Command{
		Use:   "import-config [--vhost VHOST|--definitions FILE]",
		Short: "Write Terraform configuration for existing queues",
		Long: `Import-config writes Terraform configuration with import blocks for existing queues. It reads a
RabbitMQ vhost, a definitions file or another broker, and changes nothing. The plan of that
configuration imports everything and changes nothing either.

Queues that match a convention exactly keep it. All others get convention = "custom", and their
routes decide which are work, hold and dead-letter queues. RabbitMQ policies become resources too,
except operator policies. Each queue, exchange, binding, policy, stream, consumer and group is
either in the configuration or listed with the reason, in a comment at the end and on stderr.

Review the retry policies: a broker does not know how often consumers retry. On Amazon SQS, remove
the tags that the provider's default_tags set. The plan asks you to choose between a dead-letter
queue and allow_message_loss for each queue without a redrive policy.

On NATS, each durable consumer becomes a topic, and names link it to its dead-letter and parked
queues. The convention is redeliver, unless you pass --convention shove.

On Redis, each consumer group becomes a topic. A stream becomes an existing_stream, which is never
trimmed, unless its only group is "redeliver" and it keeps no acked entry older than an hour. The
plan adds a dead-letter queue to each topic that has none, so that no failed message is discarded.

On Kafka, each consumer group that has a dead-letter queue becomes a topic, under the convention
redeliver, shove or spring. Names link it to its other queues. The plan may update attributes in the
state, and the apply changes nothing on the cluster.

The exit code is 1 if no queue can be imported.`,
		Example: `  redeliver import-config --vhost / >imported.tf
  redeliver import-config --definitions definitions.json >imported.tf
  redeliver import-config --vhost shop --convention shove,custom
  redeliver import-config --sqs --region eu-west-1 --name-prefix shop- >imported.tf`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			f.Prefix = a.scope.prefix
			switch onRabbitMQ, kinds := cmd.Flags().Changed("vhost") || f.file != "", a.chosenKinds(); {
			case onRabbitMQ == (len(kinds) > 0) || len(kinds) > 1:
				return usagef("choose one source: %s", selectorList("--vhost VHOST", "--definitions FILE"))
			case !onRabbitMQ:
				return a.printConfig(kinds[0].ImportConfig(cmd.Context(), a.brokers[kinds[0].Name], f.Options))
			case f.Prefix != "":
				return errPrefixAlone()
			case f.file == "":
				return a.printConfig(rmqops.WriteConfig(cmd.Context(), a.rabbitMQ, f.vhost, f.Options))
			}
			vhosts, err := a.readDefinitions(cmd.Context(), f.file, f.vhost)
			if err != nil {
				return err
			}
			return a.printConfig(rmqops.WriteSnapshotConfig(vhosts, f.Options))
		},
	}
	cmd.Flags().StringVar(&f.vhost, "vhost", "", "the RabbitMQ vhost (default with --definitions: all)")
	cmd.Flags().StringVar(&f.file, "definitions", "", "read a RabbitMQ definitions `FILE`; - is stdin")
	a.addSelectors(cmd, "read")
	cmd.Flags().StringSliceVar(&f.Conventions, "convention", nil,
		"only these conventions (default all):\n"+strings.Join(conventions, ", "))
	cmd.Flags().StringVar(&f.Group, "consumer-group", "", "the consumer group, under a convention that has groups")
	_ = cmd.RegisterFlagCompletionFunc("convention",
		cobra.FixedCompletions(conventions, cobra.ShellCompDirectiveNoFileComp))
	return a.addConnectionFlags(cmd)
}

// printConfig prints generated Terraform configuration. If err is set, it only returns err.
func (a *app) printConfig(f *importconfig.File, err error) error {
	if err != nil {
		return err
	}
	if a.json() {
		f.Place["topics"], f.Place["config"], f.Place["notes"] = append([]string{}, f.Topics...), f.String(), append([]string{}, f.Notes...)
		f.Place["queues"], f.Place["skipped"] = append([]string{}, f.Adopted...),
			append([]importconfig.SkippedQueue{}, f.Skipped...)
		if err := a.printJSON(f.Place); err != nil {
			return err
		}
	} else {
		a.printf("%s", f)
		notes := slices.Clone(f.Notes)
		for _, s := range f.Skipped {
			vhostSuffix := ""
			if s.VHost != "" {
				vhostSuffix = fmt.Sprintf(" in vhost %q", s.VHost)
			}
			notes = append(notes, fmt.Sprintf("queue %q%s is skipped: %s", s.Queue, vhostSuffix, s.Reason))
		}
		for i, note := range notes {
			if i == 0 {
				a.printf("\n")
			}
			a.printf("# %s\n", sanitize(note))
			if !isTerminal(a.std.Out) {
				a.logf("redeliver: %s", sanitize(note))
			}
		}
	}
	if len(f.Topics) == 0 && len(f.Adopted) == 0 {
		a.logf("redeliver: no topic was recognised in %s", f.Location)
		return errFindings
	}
	a.logf("%s in %s", countNoun(len(f.Topics), "topic"), f.Location)
	if total := len(f.Adopted) + len(f.Skipped); total > 0 {
		a.logf("The configuration has %s of %s", ops.FormatCount(len(f.Adopted)), countNoun(total, "queue"))
	}
	return nil
}

func countNoun(n int, noun string) string {
	return ops.FormatCount(n) + " " + plural.Of(n, noun, noun+"s")
}
