package command

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
)

// helpWidth is the number of columns that all help fits in.
const helpWidth = 100

// The keys of a command's annotations.
const (
	// detailsKey has the text that only the generated reference shows.
	detailsKey = "details"
	// flagGroupsKey has a line for each group of flags: its title, a colon, and the names.
	flagGroupsKey = "flag groups"
)

const connectionHelp = `Flags override the provider's environment variables, such as REDELIVER_RABBITMQ_ENDPOINTS. Some
settings have only a variable, such as REDELIVER_NATS_CREDENTIALS, REDELIVER_KAFKA_SASL_MECHANISM
and RabbitMQ's proxy and timeouts. Amazon SQS uses the AWS SDK's variables, files or IAM role.

A manifest names its broker. Otherwise a command uses the broker that a flag selects, then RabbitMQ
if it is configured, then the only configured broker. An AWS profile or region does not count.

The flags for the username, secret files and certificates also apply to NATS, Redis and Kafka,
unless the command uses RabbitMQ too. Secrets come from the environment, a file or a prompt, never
from the command line. Files are read again when they change.`

// helpTopic is a page for flags that many commands share.
type helpTopic struct {
	name string
	// marker is a flag that a command has only if it has the topic's other flags too.
	marker string
	// pointer takes the place of the flags in a command's help.
	pointer string
}

var helpTopics = []helpTopic{
	{"filters", "where", "For the filters, such as --group, --id, --search and --where"},
	{"discovery", "name-prefix", "For --vhost, --topic and the other flags that select topics"},
	{"connection", "management-url", "For the flags with the broker's address and credentials"},
}

func (a *app) helpTopicCommands() []*cobra.Command {
	filters := &cobra.Command{Use: "filters", Short: "How to select messages", Long: filterHelp}
	a.addFilterFlags(filters, new(ops.Filters), new(ops.Filter))

	discovery := &cobra.Command{Use: "discovery", Short: "How to select topics", Long: namesHelp + "\n\n" + selectorHelp}
	a.addDiscoveryFlags(discovery)
	a.addTopicSelector(discovery)

	connection := &cobra.Command{Use: "connection", Short: "How to connect to a broker", Long: connectionHelp}
	a.addConnectionFlags(connection)

	return []*cobra.Command{filters, discovery, connection}
}

func annotate(cmd *cobra.Command, key, text string) {
	if cmd.Annotations == nil {
		cmd.Annotations = map[string]string{}
	}
	cmd.Annotations[key] += text
}

// addDetails adds text to a command's reference page, and not to its help.
func addDetails(cmd *cobra.Command, text string) { annotate(cmd, detailsKey, "\n\n"+text) }

// groupFlags gives flags a section of the help. The sections and their flags keep the order of the calls.
func groupFlags(cmd *cobra.Command, title string, names ...string) {
	annotate(cmd, flagGroupsKey, title+":"+strings.Join(names, " ")+"\n")
}

// PrepareReference completes a command's description for the generated reference.
func PrepareReference(cmd *cobra.Command) {
	cmd.Long += cmd.Annotations[detailsKey]
	pointToTopics(cmd)
}

// pointToTopics replaces a command's shared flags with pointers to their help topics. Call it only to print help,
// because a shell does not complete hidden flags.
func pointToTopics(cmd *cobra.Command) {
	separator := "\n\n"
	for _, t := range helpTopics {
		page, _, _ := cmd.Root().Find([]string{t.name})
		isShared := func(f *pflag.Flag) bool {
			shared := page.LocalFlags().Lookup(f.Name)
			return shared != nil && shared.Usage == f.Usage
		}
		if marker := cmd.Flags().Lookup(t.marker); cmd == page || marker == nil || !isShared(marker) {
			continue
		}

		cmd.Flags().VisitAll(func(f *pflag.Flag) { f.Hidden = f.Hidden || isShared(f) })
		cmd.Long += separator + t.pointer + ", see: redeliver help " + t.name
		separator = "\n"
	}

	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if f.Value.Type() == "bool" {
			f.Value = struct{ pflag.Value }{f.Value} // hides IsBoolFlag, for which pflag 1.1 prints [=true|false]
		}
	})
}

// flagSections lists a command's flags: first its groups, and then all others.
func flagSections(cmd *cobra.Command) string {
	var sections strings.Builder
	var listed []string
	list := func(title string, names []string) {
		flags := &pflag.FlagSet{}
		for _, name := range names {
			flags.AddFlag(cmd.Flag(name))
		}
		if flags.HasAvailableFlags() {
			fmt.Fprintf(&sections, "\n\n%s:\n%s", title, strings.TrimRight(flags.FlagUsagesWrapped(helpWidth), "\n"))
		}
		listed = append(listed, names...)
	}

	othersTitle := "Flags"
	for line := range strings.Lines(cmd.Annotations[flagGroupsKey]) {
		title, names, _ := strings.Cut(line, ":")
		list(title, strings.Fields(names))
		othersTitle = "Other flags"
	}

	var others []string
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if !slices.Contains(listed, f.Name) {
			others = append(others, f.Name)
		}
	})
	list(othersTitle, others)
	return sections.String()
}

// useOwnHelp prints the description between the examples and the flags, and the flags in groups.
func useOwnHelp(root *cobra.Command) {
	const helpTopicsStart = "{{if .HasHelpSubCommands}}"
	head, rest, _ := strings.Cut(root.UsageTemplate(), "{{if .HasAvailableLocalFlags}}")
	_, tail, _ := strings.Cut(rest, helpTopicsStart)
	root.SetUsageTemplate(head + "\n\n{{.Long}}" + helpTopicsStart + tail)

	root.SetHelpFunc(func(cmd *cobra.Command, _ []string) {
		cmd.Flags().AddFlagSet(cmd.InheritedFlags())
		pointToTopics(cmd)
		if cmd.Annotations[detailsKey] != "" {
			cmd.Long += "\nFor more details, see: man " + strings.ReplaceAll(cmd.CommandPath(), " ", "-")
		}

		cmd.Long = strings.TrimSpace(strings.TrimSpace(cmd.Long) + flagSections(cmd))
		fmt.Fprint(cmd.OutOrStdout(), cmd.Short, "\n\n", strings.Replace(cmd.UsageString(), "Usage:\n\n", "", 1))
	})
}
