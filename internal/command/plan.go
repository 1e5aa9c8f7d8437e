package command

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/redeliver/terraform-provider-redeliver/internal/plansummary"
)

// The formats of a plan's summary, besides JSON.
const (
	planText     = "text"
	planMarkdown = "markdown"
)

var planFormats = []string{planText, planMarkdown, outputJSON}

func (a *app) planCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "plan", Short: "Review a Terraform plan",
		Example: "  terraform show -json tfplan | redeliver plan summary -",
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) > 0 {
				return usagef("unknown command %q: use summary", args[0])
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(a.planSummaryCommand())
	return cmd
}

func (a *app) planSummaryCommand() *cobra.Command {
	var format string
	cmd := &cobra.Command{
		Use: "summary FILE", Short: "Summarize a saved plan for each topic",
		Long: `Summary reads the output of "terraform show -json PLAN" or "tofu show -json PLAN"; - is standard
input. It starts with the losses, the failed checks and the redeploys. Then it lists each topic's
edits and drift, once for all topics that have the same ones. It hides sensitive values.

It contacts no broker. The file lacks the plan's warnings, so read those in Terraform's output.

The exit code is 0 with or without changes, and 1 if the file has a plan that failed.`,
		Example: `  terraform plan -out=tfplan
  terraform show -json tfplan | redeliver plan summary -
  terraform show -json tfplan | redeliver plan summary --format markdown - >comment.md`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != 1 {
				return usagef("summary needs one plan, but got %d: name a file, or - for standard input", len(args))
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			switch {
			case !slices.Contains(planFormats, format):
				return usagef("--format %q is not valid: use one of %s", format, strings.Join(planFormats, ", "))
			case format == outputJSON:
				a.output = outputJSON
			case a.json() && cmd.Flags().Changed("format"):
				return usagef("--format %s contradicts --output json: remove one of them", format)
			}

			raw, err := readInput(cmd.Context(), a.std.In, args[0], atMost(maxStateSize))
			if err != nil {
				return fmt.Errorf("reading %s: %w", fileName(args[0]), err)
			}

			summary, err := plansummary.Read(raw)
			if err != nil {
				return fmt.Errorf("%s: %w", fileName(args[0]), err)
			}

			switch {
			case a.json():
				err = a.printJSON(summary)
			case format == planMarkdown:
				a.printf("%s", summary.Markdown())
			default:
				a.printf("%s", summary.Text())
			}
			return cmp.Or(err, findingsIf(summary.Errored))
		},
	}

	cmd.Flags().StringVarP(&format, "format", "f", planText, "summary format: "+strings.Join(planFormats, ", "))
	_ = cmd.RegisterFlagCompletionFunc("format", cobra.FixedCompletions(planFormats, cobra.ShellCompDirectiveNoFileComp))
	return cmd
}
