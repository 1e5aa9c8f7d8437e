// Command apidiff compares the Go API of packages with their API in a release, and prints the incompatible changes.
//
//	apidiff [-write] DIR PACKAGE...
//
// DIR has one file for each package: its exported declarations as Go source, which any later version of Go reads. The
// flag -write regenerates the files.
//
// Types of internal packages that an exported declaration references are declared in the same file, unexported. As
// applications cannot name them, they may be renamed or moved to other packages, but must keep their fields and
// methods.
package main

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"golang.org/x/exp/apidiff"
)

// errBroken ends the command after it has printed what breaks.
var errBroken = errors.New("the API has incompatible changes")

func main() {
	write := flag.Bool("write", false, "write the files instead of comparing with them")
	flag.Parse()
	if flag.NArg() < 2 {
		fmt.Fprintln(os.Stderr, "usage: apidiff [-write] DIR PACKAGE...")
		os.Exit(2)
	}
	err := run(flag.Arg(0), flag.Args()[1:], *write)
	if errors.Is(err, errBroken) {
		os.Exit(1)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "apidiff:", err)
		os.Exit(2)
	}
}

func run(dir string, paths []string, write bool) error {
	live, err := compiled(paths)
	if err != nil {
		return err
	}
	today, released := sources{}, sources{}
	for _, path := range paths {
		pkg, err := live.Import(path)
		if err != nil {
			return err
		}
		if today[path], err = declarations(pkg, paths); err != nil {
			return fmt.Errorf("writing the API of %s: %w", path, err)
		}
		file := filepath.Join(dir, pkg.Name()+".txt")
		if write {
			if err := os.WriteFile(file, today[path], 0o644); err != nil {
				return err
			}
			continue
		}
		if released[path], err = os.ReadFile(file); err != nil {
			return err
		}
	}
	if write {
		return nil
	}
	before, now := released.checked(live), today.checked(live)
	broken := false
	for _, path := range paths {
		old, err := before.Import(path)
		if err != nil {
			return fmt.Errorf("reading the released API: %w", err)
		}
		current, err := now.Import(path)
		if err != nil {
			return fmt.Errorf("reading today's API: %w", err)
		}
		for _, change := range apidiff.Changes(old, current).Changes {
			if !change.Compatible {
				broken = true
				fmt.Printf("%s: %s\n", path, change.Message)
			}
		}
	}
	if broken {
		return errBroken
	}
	return nil
}

// compiled compiles the packages and their dependencies, and returns an importer that reads their export data.
func compiled(paths []string) (types.Importer, error) {
	list := exec.Command("go", append([]string{"list", "-export", "-deps", "-f", "{{.ImportPath}} {{.Export}}"}, paths...)...)
	list.Stderr = os.Stderr
	out, err := list.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w", err)
	}
	files := map[string]string{}
	for line := range strings.Lines(string(out)) {
		path, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		files[path] = file
	}
	return importer.ForCompiler(token.NewFileSet(), "gc", func(path string) (io.ReadCloser, error) {
		if files[path] == "" {
			return nil, fmt.Errorf("no package %s is linked", path)
		}
		return os.Open(files[path])
	}), nil
}

// sources maps an import path to the package's declarations, as one Go source file.
type sources map[string][]byte

// checked returns an importer that type-checks the packages in s from source. It passes any other import path to the
// given importer.
func (s sources) checked(others types.Importer) types.Importer {
	return &sourceImporter{sources: s, others: others, done: map[string]*types.Package{}}
}

type sourceImporter struct {
	sources sources
	others  types.Importer
	done    map[string]*types.Package
}

func (i *sourceImporter) Import(path string) (*types.Package, error) {
	text, isOurs := i.sources[path]
	if !isOurs {
		return i.others.Import(path)
	}
	if pkg := i.done[path]; pkg != nil {
		return pkg, nil
	}
	files := token.NewFileSet()
	file, err := parser.ParseFile(files, path, bytes.NewReader(text), parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	config := types.Config{Importer: i, IgnoreFuncBodies: true}
	i.done[path], err = config.Check(path, files, []*ast.File{file}, nil)
	return i.done[path], err
}
