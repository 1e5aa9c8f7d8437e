package command

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/redeliver/terraform-provider-redeliver/internal/importconfig"
	"github.com/redeliver/terraform-provider-redeliver/internal/importconfig/rabbitmq"
	"github.com/redeliver/terraform-provider-redeliver/internal/importconfig/sqs"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// importFlags say what import-config looks for.
type importFlags struct {
	importconfig.Options
	vhost string
	sqs   bool
}

func (a *app) importCommand() *cobra.Command {
	var f importFlags
	known := make([]string, len(topology.Conventions()))
	for i, c := range topology.Conventions() {
		known[i] = string(c)
	}
	cmd := &cobra.Command{
		Use: "import-config {--vhost VHOST | --sqs}", Short: "Write Terraform configuration for the topics that a live broker has",
		Long: `Import-config reads a vhost of RabbitMQ, or the queues of an account in a region of Amazon SQS, recognises topics by the names and
arguments that conventions give their queues, and writes Terraform configuration with import blocks, whose plan imports everything and
changes nothing. It changes nothing on the broker.

A queue that stands alone is no topic: nobody can tell. How often consumers retry no broker knows: the retry policy that is written is the
first that fits what is there, and is worth a look. What the configuration does not have is said as a comment at its end and, where the
configuration goes elsewhere than to a terminal, on standard error too.

On Amazon SQS a topic is a queue that has a dead-letter or a parked queue beside it as the convention names them, or a redrive policy, whose
target is the topic's dead-letter queue whatever its name. A queue is left out whose attributes are none that the provider's resources have,
such as a dead-letter queue to which every queue may redrive: its import would change it. The redrive policy tells how often a message is
retried, and nothing tells the delays: one is written that fits. Conventions that give the same names cannot be told apart: of several it is
the first, unless --convention says which. Tags are written with the resources: take out those that the provider's default_tags give.

The exit code is 1 where no topic was recognised.`,
		Example: `  redeliver import-config --vhost / >imported.tf
  redeliver import-config --vhost shop --convention shove
  redeliver import-config --sqs --region eu-west-1 --name-prefix shop- >imported.tf`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			switch named := cmd.Flags().Changed("vhost"); {
			case named == f.sqs:
				return usagef("say what to read, and one of them: a vhost of RabbitMQ with --vhost VHOST, or Amazon SQS with --sqs")
			case named && f.Prefix != "":
				return usagef("--name-prefix is for Amazon SQS, which has no vhosts")
			case named:
				config, err := rabbitmq.Write(cmd.Context(), a.brokers.RabbitMQ, f.vhost, f.Options)
				return a.printConfig(config, err)
			}
			config, err := sqs.Write(cmd.Context(), a.brokers.SQS, f.Options)
			return a.printConfig(config, err)
		},
	}
	cmd.Flags().StringVar(&f.vhost, "vhost", "", "the virtual host of RabbitMQ")
	cmd.Flags().BoolVar(&f.sqs, "sqs", false, "read the queues of Amazon SQS")
	cmd.Flags().StringVar(&f.Prefix, "name-prefix", "", "on Amazon SQS, only queues whose names start so, and where they redrive to")
	cmd.Flags().StringSliceVar(&f.Conventions, "convention", nil, "only topics of this convention: "+strings.Join(known, ", ")+" (default all)")
	cmd.Flags().StringVar(&f.Group, "consumer-group", "", "the consumer group, under a convention that has groups")
	_ = cmd.RegisterFlagCompletionFunc("convention", cobra.FixedCompletions(known, cobra.ShellCompDirectiveNoFileComp))
	a.connects(cmd)
	cmd.Flags().Lookup("region").Usage = "the region of Amazon SQS (default: the environment's or the profile's); credentials come from where the AWS SDK looks for them"
	return cmd
}

// printConfig prints the configuration of topics, unless it could not be written.
func (a *app) printConfig(f *importconfig.File, err error) error {
	if err != nil {
		return err
	}
	if a.json() {
		f.Place["topics"], f.Place["config"], f.Place["notes"] = append([]string{}, f.Topics...), f.String(), append([]string{}, f.Notes...)
		f.Place["queues"], f.Place["skipped"] = append([]string{}, f.Adopted...), append([]importconfig.Skipped{}, f.Skipped...)
		if err := a.printJSON(f.Place); err != nil {
			return err
		}
	} else {
		a.printf("%s", f)
		notes := slices.Clone(f.Notes)
		for _, s := range f.Skipped {
			notes = append(notes, fmt.Sprintf("queue %q is left out: %s", s.Queue, s.Reason))
		}
		for i, note := range notes {
			if i == 0 {
				a.printf("\n")
			}
			a.printf("# %s\n", shown(note))
			if !isTerminal(a.std.Out) {
				a.say("redeliver: %s", shown(note))
			}
		}
	}
	if len(f.Topics) == 0 && len(f.Adopted) == 0 {
		a.say("redeliver: no topic was recognised in %s", f.Where)
		return errFindings
	}
	a.say("%s in %s", counted(len(f.Topics), "topic"), f.Where)
	if total := len(f.Adopted) + len(f.Skipped); total > 0 {
		a.say("The configuration has %s of %s", ops.Count(len(f.Adopted)), counted(total, "queue"))
	}
	return nil
}

func counted(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%s %ss", ops.Count(n), noun)
}
