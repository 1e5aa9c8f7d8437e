package main

import (
	"fmt"
	"io"
	"os"
	"path"
	"slices"
	"strings"
)

const module = "github.com/redeliver/terraform-provider-redeliver"

// listTodo prints a line for each directory that an earlier run has not finished. A test is finished if it passed with
// all its subtests, and without RabbitMQ, of which the next run may have another version.
func listTodo(resultsFile string, directories io.Reader, text io.Writer) error {
	list, err := io.ReadAll(directories)
	if err != nil {
		return err
	}
	results, err := os.ReadFile(resultsFile)
	if err != nil {
		return err
	}

	passed := map[testID]bool{}
	unfinished := map[testID]bool{}
	hasUnfinished := map[string]bool{}
	for line := range strings.Lines(string(results)) {
		action, id := parseResult(line)
		id.name, _, _ = strings.Cut(id.name, "/")
		switch action {
		case "pass":
			passed[id] = true
		case "fail", "skip", "needs":
			unfinished[id] = true
			hasUnfinished[id.pkg] = true
		}
	}

	for directory := range strings.FieldsSeq(string(list)) {
		pkg := path.Join(module, directory)
		var finished []string
		for id := range passed {
			if id.pkg == pkg && !unfinished[id] {
				finished = append(finished, id.name)
			}
		}
		slices.Sort(finished)

		switch {
		case len(finished) == 0:
			fmt.Fprintln(text, directory)
		case hasUnfinished[pkg]:
			fmt.Fprintf(text, "%s -skip=^(%s)$\n", directory, strings.Join(finished, "|"))
		}
	}
	return nil
}
