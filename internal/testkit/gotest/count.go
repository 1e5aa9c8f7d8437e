package main

import (
	"fmt"
	"go/ast"
	"go/doc"
	"go/parser"
	"go/token"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
)

// testID names a test or a subtest.
type testID struct{ pkg, name string }

// parseResult returns the action and the test of a line of results. A failed package has no test name.
func parseResult(line string) (action string, id testID) {
	action, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
	id.pkg, rest, _ = strings.Cut(rest, " ")
	id.name, _, _ = strings.Cut(rest, " ")
	return action, id
}

// subtestRuns says, for each test that has subtests, whether any of them ran.
type subtestRuns map[testID]bool

// result notes the end of a test and returns its action. A test that passes with only skipped subtests is skipped.
func (runs subtestRuns) result(id testID, action string) string {
	if anyRan, hasSubtests := runs[id]; action == "pass" && hasSubtests && !anyRan {
		action = "skip"
	}

	for i, r := range id.name {
		if r == '/' {
			parent := testID{id.pkg, id.name[:i]}
			runs[parent] = runs[parent] || action != "skip"
		}
	}
	return action
}

// summarize counts test functions and no subtests, because the subtests of a test that is left out are unknown.
func summarize(resultsFile string, text io.Writer) error {
	results, err := os.ReadFile(resultsFile)
	if err != nil {
		return err
	}

	counts := map[string]int{}
	skipsSubtest := map[testID]bool{}
	passedInPart := 0
	skipsByMissing := map[string]int{}
	for line := range strings.Lines(string(results)) {
		action, id := parseResult(line)
		if action == "fail" {
			fmt.Fprint(text, line)
		}
		if action == "missing" {
			_, advice, _ := strings.Cut(line, " "+id.name+" ")
			skipsByMissing[strings.TrimSpace(advice)]++
		}

		if function, _, isSubtest := strings.Cut(id.name, "/"); isSubtest {
			if action == "skip" {
				skipsSubtest[testID{id.pkg, function}] = true
			}
			continue
		}

		counts[action]++
		if action == "pass" && skipsSubtest[id] {
			passedInPart++
		}
	}

	for _, advice := range slices.Sorted(maps.Keys(skipsByMissing)) {
		fmt.Fprintf(text, "%d left out because %s\n", skipsByMissing[advice], advice)
	}

	_, err = fmt.Fprintf(text, "%d tests passed (%d of them in part), %d failed, %d left out",
		counts["pass"], passedInPart, counts["fail"], counts["skip"])
	return err
}

// skipUnstarted records each test that has no result as skipped. Each line of files is "PACKAGE FILE".
func skipUnstarted(resultsFile string, files io.Reader) error {
	list, err := io.ReadAll(files)
	if err != nil {
		return err
	}
	results, err := os.ReadFile(resultsFile)
	if err != nil {
		return err
	}

	hasResult := map[testID]bool{}
	for line := range strings.Lines(string(results)) {
		_, id := parseResult(line)
		hasResult[id] = true
	}

	for line := range strings.Lines(string(list)) {
		pkg, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		names, err := testsIn(file)
		if err != nil {
			return err
		}
		for _, name := range names {
			if !hasResult[testID{pkg, name}] {
				results = fmt.Appendf(results, "skip %s %s 0s\n", pkg, name)
			}
		}
	}
	return os.WriteFile(resultsFile, results, 0o600)
}

// testsIn returns the functions of a file that go test runs. Unlike go test -list, it compiles nothing.
func testsIn(path string) (names []string, err error) {
	file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.ParseComments)
	if err != nil {
		return nil, err
	}

	for _, declaration := range file.Decls {
		function, isFunction := declaration.(*ast.FuncDecl)
		if !isFunction || function.Recv != nil || function.Name.Name == "TestMain" {
			continue
		}
		if name := function.Name.Name; strings.HasPrefix(name, "Test") || strings.HasPrefix(name, "Fuzz") {
			names = append(names, name)
		}
	}

	for _, example := range doc.Examples(file) {
		if example.Output != "" || example.EmptyOutput {
			names = append(names, "Example"+example.Name)
		}
	}
	return names, nil
}
