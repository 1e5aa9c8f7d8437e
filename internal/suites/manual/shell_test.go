package manual

import (
	"errors"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/command"
)

var (
	typedLine = regexp.MustCompile(`(?m)^\$ ((?:.*[\\|]\n)*.*\n)`)
	// shellToken matches a comment, a redirection, a separator (group 1) or a word (group 2).
	shellToken = regexp.MustCompile(`#.*|\d?[<>]+&? *[^\s|&;()]+|([\n|&;()])|((?:'[^']*'|"[^"]*"|[^\s|&;()<>'"])+)`)
	quoted     = regexp.MustCompile(`'([^']*)'|"([^"]*)"`)
	assignment = regexp.MustCompile(`^\w+=`)
	// inputFlag matches the flags for which a filter reads a file or a schema registry.
	inputFlag = regexp.MustCompile(`^--(id-file|proto|avro|schema)`)
)

// typedLines returns a transcript without its prompts and output.
func typedLines(transcript string) string {
	var script strings.Builder
	for _, line := range typedLine.FindAllStringSubmatch(transcript, -1) {
		script.WriteString(line[1])
	}
	return script.String()
}

// splitCommands returns the words of each simple command. It expands nothing.
func splitCommands(script string) (commands [][]string) {
	var words []string
	for _, token := range shellToken.FindAllStringSubmatch(strings.ReplaceAll(script, "\\\n", "")+"\n", -1) {
		switch word := token[2]; {
		case token[1] != "" && len(words) > 0:
			commands = append(commands, words)
			words = nil
		case len(words) == 0 && (assignment.MatchString(word) || slices.Contains([]string{"if", "then", "do"}, word)):
		case word != "":
			words = append(words, quoted.ReplaceAllString(word, "$1$2"))
		}
	}
	return commands
}

func checkShell(t *testing.T, b *block, script string) {
	t.Helper()
	if script == "" {
		b.failf("the block has no command")
	}
	checkSyntax(t, b, script, "bash", "-n")

	for _, words := range splitCommands(script) {
		switch words[0] {
		case "redeliver":
			checkCommand(t, b, words[1:])
		case "make":
			checkTargets(t, b, words[1:])
		}
	}
}

func checkTargets(t *testing.T, b *block, args []string) {
	t.Helper()
	makefile := readFile(t, "GNUmakefile")

	for _, arg := range args {
		if !assignment.MatchString(arg) && !strings.Contains(makefile, "\n"+arg+":") {
			b.failf("make has no target %q", arg)
		}
	}
}

// checkCommand parses the arguments of redeliver, and compiles their filter. It does not run the command.
func checkCommand(t *testing.T, b *block, args []string) {
	t.Helper()
	cmd, rest, err := command.Root().Find(args)
	if err == nil {
		cmd.InitDefaultHelpFlag()
		err = cmd.ParseFlags(rest)
	}
	if err == nil {
		err = errors.Join(cmd.ValidateArgs(cmd.Flags().Args()), cmd.ValidateRequiredFlags(), cmd.ValidateFlagGroups())
	}

	hasFilter := cmd.Flags().Lookup("where") != nil && cmd.PreRunE != nil
	if err == nil && hasFilter && !slices.ContainsFunc(args, inputFlag.MatchString) {
		cmd.SetContext(t.Context())
		err = cmd.PreRunE(cmd, cmd.Flags().Args())
	}

	if err != nil {
		b.failf("redeliver %s: %v", strings.Join(args, " "), err)
	}
}
