package command

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops/opsbrokers"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops/rmqops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/findings"
)

type auditFlags struct {
	vhost, file string
	allVHosts   bool
	ignore      []string
}

func (a *app) auditCommand() *cobra.Command {
	var f auditFlags
	rules := asStrings(opsbrokers.AuditRules())
	cmd := &cobra.Command{
		Use:   "audit [--vhost VHOST|--all-vhosts|--definitions FILE]",
		Short: "Find where a broker can lose messages or leave them stuck", DisableFlagsInUseLine: true,
		Long: `Audit checks a RabbitMQ broker, a definitions file or another broker for topology that loses
messages or leaves them stuck. It needs no Terraform and no manifest, and changes nothing.

Each finding has a severity, an id, a consequence and a fix. The id is RULE:OBJECT@SCOPE, and the
scope is the vhost or the region, if any. --ignore takes a whole id, RULE:OBJECT or a RULE. Equal
findings are printed once, with the names of the other objects.

On RabbitMQ, audit needs the user tag "management" and any permission in the vhost.
On Amazon SQS, it needs sqs:ListQueues and sqs:GetQueueAttributes.
On NATS, it needs to publish to $JS.API.STREAM.LIST and $JS.API.CONSUMER.LIST.*, and to subscribe
to _INBOX.redeliver.discovery.>.
On Redis, it needs an operator's rules, +scan, %R~* and, for the server's settings, +info.
On Kafka, it needs Describe and DescribeConfigs on the topics, and Describe on the groups.

The exit code is 0 without findings, 1 with findings, and 2 if a vhost or queue cannot be read.`,
		Example: `  redeliver audit --definitions definitions.json
  redeliver audit --vhost shop --ignore dlq-expires:orders.dlq
  redeliver audit --sqs --region eu-west-1 --output json`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) > 0 {
				return usagef("unexpected argument %q: name a definitions file with --definitions", args[0])
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, _ []string) error {
			for _, id := range f.ignore {
				if rule, _, _ := strings.Cut(id, ":"); !slices.Contains(rules, rule) {
					return usagef("--ignore %q names no rule: use one of %s", id, strings.Join(rules, ", "))
				}
			}
			result, err := a.audit(cmd.Context(), f)
			if err != nil {
				return err
			}
			for _, id := range result.Ignore(f.ignore) {
				result.Notes = append(result.Notes, fmt.Sprintf("--ignore %q matches no finding.", id))
			}
			return a.printAudit(result)
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&f.vhost, "vhost", "", "the RabbitMQ vhost to audit")
	flags.BoolVar(&f.allVHosts, "all-vhosts", false, "audit every vhost that the user can see")
	flags.StringVar(&f.file, "definitions", "", "audit a RabbitMQ definitions `FILE`; - is stdin")
	a.addSelectors(cmd, "audit")
	flags.StringSliceVar(&f.ignore, "ignore", nil, "ignore findings by `ID` or rule; repeatable")
	_ = cmd.RegisterFlagCompletionFunc("ignore", cobra.FixedCompletions(rules, cobra.ShellCompDirectiveNoFileComp))
	return a.addConnectionFlags(cmd)
}

// audit checks the one source that the flags select: a live RabbitMQ, a definitions file or another kind of broker.
func (a *app) audit(ctx context.Context, f auditFlags) (ops.Audit, error) {
	switch onRabbitMQ, kinds := f.vhost != "" || f.allVHosts || f.file != "", a.chosenKinds(); {
	case onRabbitMQ == (len(kinds) > 0) || len(kinds) > 1 || f.vhost != "" && f.allVHosts:
		return ops.Audit{}, usagef("choose one source: %s",
			selectorList("--vhost VHOST", "--all-vhosts", "--definitions FILE"))
	case !onRabbitMQ:
		return a.brokers.Audit(ctx, ops.Place{Broker: kinds[0].Name})
	case a.scope.prefix != "":
		return ops.Audit{}, errPrefixAlone()
	case f.file == "":
		return a.rabbitMQ.Audit(ctx, f.vhost)
	}
	vhosts, err := a.readDefinitions(ctx, f.file, f.vhost)
	if err != nil {
		return ops.Audit{}, err
	}
	return rmqops.AuditSnapshots(vhosts), nil
}

func (a *app) printAudit(result ops.Audit) error {
	if !a.json() {
		a.printFindings(result)
	} else if err := a.printJSON(result); err != nil {
		return err
	}
	if len(result.Unchecked) > 0 {
		return fmt.Errorf("the audit is incomplete: %s", sanitize(result.Unchecked[0]))
	}
	return findingsIf(len(result.Findings) > 0)
}

var severityStyles = map[topology.Severity]style{
	topology.SeverityError: red, topology.SeverityWarning: yellow, topology.SeverityNote: dim,
}

// findingPrinter prints findings for a terminal. Each starts with its severity and its subject.
func (a *app) findingPrinter(subject func(topology.Finding) string) findings.Printer {
	heading := func(f topology.Finding) string {
		severity := a.styled(severityStyles[f.Severity], fmt.Sprintf("%-8s", f.Severity))
		return severity + " " + a.styled(bold, sanitize(subject(f)))
	}
	return findings.Printer{Heading: heading, Name: sanitize, Prose: sanitize, Indent: "         ", Width: 100}
}

func (a *app) printFindings(result ops.Audit) {
	counts := map[topology.Severity]int{}
	var found []topology.Finding
	for _, f := range result.Findings {
		counts[f.Severity]++
		f.Fix = "Fix: " + f.Fix
		found = append(found, f)
	}

	printer := a.findingPrinter(topology.Finding.AuditID)
	for _, group := range findings.Fold(found) {
		a.printf("%s\n", printer.Group(group))
	}
	for _, text := range result.Unchecked {
		a.printf("%s %s\n", a.styled(yellow, "not checked:"), sanitize(text))
	}
	for _, text := range result.Notes {
		a.printf("%s %s\n", a.styled(dim, "note:"), sanitize(text))
	}
	a.printf("Checked %s: %s, %s", countNoun(result.Queues, "queue"),
		countNoun(counts[topology.SeverityError], "error"), countNoun(counts[topology.SeverityWarning], "warning"))
	if n := len(result.Ignored); n > 0 {
		a.printf(", %s ignored", ops.FormatCount(n))
	}
	a.printf(".\n")
}
