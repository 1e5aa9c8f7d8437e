package compat_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/redeliver/terraform-provider-redeliver/internal/command"
)

// TestCommandsAndFlags compares lists: one line for each command, and one for each flag with its shorthand, type and default.
func TestCommandsAndFlags(t *testing.T) {
	t.Parallel()
	now := commandLines(command.Root())
	old := latest.pinned(t, now, "flags.txt")

	var differences []string
	for _, line := range old {
		// A flag that was required may become optional.
		if !slices.Contains(now, line) && !slices.Contains(now, strings.TrimSuffix(line, required)) {
			differences = append(differences, "no "+line)
		}
	}
	for _, line := range now {
		name, _, _ := strings.Cut(line, " --")
		if strings.HasSuffix(line, required) && slices.Contains(old, name) && !slices.Contains(old, line) {
			differences = append(differences, "new "+line)
		}
	}
	expectListed(t, "flags.txt", differences)
}

const required = ", required"

func commandLines(c *cobra.Command) []string {
	lines := []string{c.CommandPath()}
	for _, alias := range c.Aliases {
		lines = append(lines, c.CommandPath()+" is also "+alias)
	}
	describe := func(f *pflag.Flag) {
		if f.Shorthand != "" {
			lines = append(lines, fmt.Sprintf("%s -%s is --%s", c.CommandPath(), f.Shorthand, f.Name))
		}
		line := fmt.Sprintf("%s --%s, %s, default %q", c.CommandPath(), f.Name, f.Value.Type(), f.DefValue)
		if f.Annotations[cobra.BashCompOneRequiredFlag] != nil {
			line += required
		}
		lines = append(lines, line)
	}
	c.LocalFlags().VisitAll(describe)
	for _, child := range c.Commands() {
		lines = append(lines, commandLines(child)...)
	}
	return lines
}
