package manual

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
)

var (
	packageClause = regexp.MustCompile(`(?m)^package `)
	brokerPackage = regexp.MustCompile(`\b(kafka|nats|redis|sqs)\.`)
	// outcomeReturn matches a fragment of a handler's body.
	outcomeReturn = regexp.MustCompile(`(?m)^\t?return redeliver\.(Ack|Retry|Reject)\(`)
)

// goSource returns a block as a file. A fragment becomes a function, where cfg belongs to the broker that it names.
func goSource(prelude, code string) string {
	if packageClause.MatchString(code) {
		return code
	}

	result := "error"
	if outcomeReturn.MatchString(code) && !strings.Contains(code, "redeliver.Outcome {") {
		result = "redeliver.Outcome"
	}
	broker := cmp.Or(brokerPackage.FindString(code), "rabbitmq.")
	return fmt.Sprintf("%svar cfg %sConfig\nfunc _() %s {\n//line block:1\n%s\npanic(0)\n}", prelude, broker, result, code)
}

// checkGo checks the types of each block against the compiled packages.
func checkGo(t *testing.T, blocks []*block) {
	t.Helper()
	prelude := readFile(t, "internal/suites/manual/testdata/prelude.txt")
	positions := token.NewFileSet()
	files := map[*block]*ast.File{}
	var imports []string

	for _, b := range blocks {
		if b.file != "" {
			continue // it is compiled with its own package
		}
		file, err := parser.ParseFile(positions, "block", goSource(prelude, b.code), 0)
		if err != nil {
			b.failf("%v", err)
			continue
		}

		files[b] = file
		for _, spec := range file.Imports {
			imports = append(imports, strings.Trim(spec.Path.Value, `"`))
		}
	}

	packages := importer.ForCompiler(positions, "gc", compile(t, imports))
	for b, file := range files {
		config := types.Config{Importer: packages, Error: func(err error) {
			if packageClause.MatchString(b.code) || !strings.Contains(err.Error(), "and not used") {
				b.failf("%v", err)
			}
		}}
		_, _ = config.Check("block", positions, []*ast.File{file}, nil) // Error gets every error
	}
}

// compile builds packages, and returns a function that opens their export data.
func compile(t *testing.T, packages []string) importer.Lookup {
	t.Helper()
	args := append([]string{"list", "-export", "-f", "{{.ImportPath}} {{.Export}}"}, packages...)
	list := exec.CommandContext(t.Context(), "go", args...)
	list.Stderr = t.Output()
	out, err := list.Output()
	testkit.Must(t, err)

	exports := map[string]string{}
	for line := range strings.Lines(string(out)) {
		path, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		exports[path] = file
	}
	return func(path string) (io.ReadCloser, error) { return os.Open(exports[path]) }
}
