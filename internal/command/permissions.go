package command

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/brokers"
)

func (a *app) permissionsCommand() *cobra.Command {
	var role, user string
	var roles []string
	for _, r := range brokers.All.Roles() {
		roles = append(roles, string(r))
	}
	cmd := &cobra.Command{
		Use: "permissions --role ROLE MANIFEST...", Short: "Print the minimum permissions that a role needs",
		Long: `Permissions prints the minimum permissions that a consumer, publisher or operator needs on a topic.
It does not connect to a broker.

For RabbitMQ, it prints the configure, write and read patterns, anchored and escaped, and the
command that grants them. For Amazon SQS, it prints an IAM policy. For NATS, it prints a user's
permissions for the server's configuration. For Redis, it prints the command that adds the ACL
rules to a user. For Kafka, it prints a list of ACLs in JSON.

The role lambda is for an AWS Lambda function that consumes a topic on Amazon SQS.`,
		Example: `  redeliver permissions --role consumer orders.json
  redeliver permissions --role operator --user oncall orders.json`,
		Args: manifestArgs(1, 0),
		RunE: func(cmd *cobra.Command, args []string) error {
			if !slices.Contains(roles, role) {
				return usagef("--role %q is not valid: use one of %s", role, strings.Join(roles, ", "))
			}
			manifests, err := a.manifests(cmd.Context(), args)
			if err != nil {
				return err
			}
			views := make([]permissionView, len(manifests))
			for i, m := range manifests {
				if views[i], err = permissionsOf(m, role); err != nil {
					return err
				}
			}
			if a.json() {
				return a.printJSON(views)
			}
			for i, v := range views {
				if i > 0 {
					a.printf("\n")
				}
				a.printPermissions(v, user)
			}
			return nil
		},
	}
	cmd.Flags().StringVar(&role, "role", "", "role to print permissions for: "+strings.Join(roles, ", "))
	cmd.Flags().StringVar(&user, "user", "USER", "username for the printed rabbitmqctl or redis-cli command")
	_ = cmd.MarkFlagRequired("role")
	_ = cmd.RegisterFlagCompletionFunc("role", cobra.FixedCompletions(roles, cobra.ShellCompDirectiveNoFileComp))
	return cmd
}

// permissionView has the patterns of RabbitMQ, or the policy or ACL rules of another broker.
type permissionView struct {
	VHost     string          `json:"vhost,omitempty"`
	Topic     string          `json:"topic"`
	Role      string          `json:"role"`
	Configure string          `json:"configure,omitempty"`
	Write     string          `json:"write,omitempty"`
	Read      string          `json:"read,omitempty"`
	Policy    json.RawMessage `json:"policy,omitempty"`
	Rules     string          `json:"rules,omitempty"`
	Notes     []string        `json:"notes"`

	location, command string
}

func permissionsOf(m topology.Manifest, role string) (permissionView, error) {
	grant, err := brokers.All.Grant(m, topology.AccessRole(role))
	return permissionView{
		VHost: m.VHost, Topic: m.Topic, Role: role, Configure: grant.Configure, Write: grant.Write, Read: grant.Read,
		Policy: json.RawMessage(grant.Policy), Rules: grant.Rules, Notes: append([]string{}, grant.Notes...), location: brokers.All.Location(m),
		command: grant.Command,
	}, err
}

func (a *app) printPermissions(v permissionView, user string) {
	text := string(v.Policy)
	if v.Rules != "" {
		text = v.command + " " + ops.ShellQuote(user)
		for rule := range strings.FieldsSeq(v.Rules) {
			text += " " + ops.ShellQuote(rule)
		}
	}
	if text != "" {
		a.printf("%s\n", text)
		for _, note := range v.Notes { // notes go to stderr, so that stdout stays a valid policy or command
			a.logf("note: %s", note)
		}
		return
	}
	a.printf("%s of topic %s %s\n", v.Role, a.styled(bold, sanitize(v.Topic)), sanitize(v.location))
	t := table{indent: "  "}
	for _, permission := range [][2]string{{"configure", v.Configure}, {"write", v.Write}, {"read", v.Read}} {
		t.add(cell{permission[0], dim}, cell{text: permission[1]})
	}
	a.printf("%s\n  rabbitmqctl set_permissions -p %s %s %s %s %s\n", t.render(a), ops.ShellQuote(v.VHost), ops.ShellQuote(user), ops.ShellQuote(v.Configure), ops.ShellQuote(v.Write), ops.ShellQuote(v.Read))
	for _, note := range v.Notes {
		a.printf("  %s %s\n", a.styled(yellow, "note:"), sanitize(note))
	}
}
