// Command selecttests finds the tests that use a helper, directly or through other test code. The parts of make
// test-full repeat only those tests that a setting can change.
//
//	selecttests 'testtier.Size testtier.Sample -testtier.Full' DIRECTORY...
//
// It selects the tests that use one of the helpers, and none of those with a minus sign. For each directory with such
// tests, it prints the directory and the flag -run. It runs in the repository's root, and compares names without
// types, so it takes methods of one package with the same name for one method.
package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"log"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

func main() {
	log.SetFlags(0)
	if len(os.Args) < 3 {
		log.Fatal("usage: selecttests HELPERS DIRECTORY...")
	}
	lines, err := selectTests("internal/testkit", os.Args[1], os.Args[2:])
	if err != nil {
		log.Fatal("selecttests: ", err)
	}
	fmt.Println(strings.Join(lines, "\n"))
}

// selectTests returns the lines of the output. The helpers' packages are in the directory kit.
func selectTests(kit, helpers string, dirs []string) (lines []string, err error) {
	shared := uses{}
	files, _ := filepath.Glob(filepath.Join(kit, "*", "*.go"))
	if err := shared.add(slices.DeleteFunc(files, isTestFile)); err != nil {
		return nil, err
	}
	var wanted, unwanted []string
	for helper := range strings.FieldsSeq(helpers) {
		switch name, isUnwanted := strings.CutPrefix(helper, "-"); {
		case shared[name] == nil:
			return nil, fmt.Errorf("%s has no %s: name a helper such as testtier.Size", kit, name)
		case isUnwanted:
			unwanted = append(unwanted, name)
		default:
			wanted = append(wanted, name)
		}
	}
	for _, dir := range dirs {
		all := maps.Clone(shared)
		files, _ := filepath.Glob(filepath.Join(dir, "*_test.go"))
		if err := all.add(files); err != nil {
			return nil, err
		}
		var tests []string
		for _, name := range slices.Sorted(maps.Keys(all)) {
			test := strings.TrimPrefix(name, filepath.Base(dir)+".")
			if strings.HasPrefix(test, "Test") && all.reaches(name, wanted) && !all.reaches(name, unwanted) {
				tests = append(tests, test)
			}
		}
		if len(tests) > 0 {
			lines = append(lines, dir+" -run=^("+strings.Join(tests, "|")+")$")
		}
	}
	if len(lines) == 0 {
		return nil, fmt.Errorf("no test matches %q: select other packages or helpers", helpers)
	}
	return lines, nil
}

func isTestFile(name string) bool { return strings.HasSuffix(name, "_test.go") }

// uses has the names that each declaration mentions. A name is PACKAGE.NAME, or PACKAGE..NAME for a method.
type uses map[string][]string

func (u uses) add(files []string) error {
	for _, name := range files {
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		prefix := filepath.Base(filepath.Dir(name)) + "."
		ast.Inspect(file, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.FuncDecl:
				if n.Recv != nil {
					u.note(prefix, "."+n.Name.Name, n)
				} else {
					u.note(prefix, n.Name.Name, n)
				}
			case *ast.ValueSpec:
				for _, id := range n.Names {
					u.note(prefix, id.Name, n)
				}
			default:
				return true
			}
			return false
		})
	}
	return nil
}

func (u uses) note(prefix, name string, declaration ast.Node) {
	mentioned := slices.Clone(u[prefix+name])
	var selected []*ast.Ident
	for n := range ast.Preorder(declaration) {
		switch n := n.(type) {
		case *ast.SelectorExpr:
			mentioned, selected = append(mentioned, prefix+"."+n.Sel.Name), append(selected, n.Sel)
			if pkg, ok := n.X.(*ast.Ident); ok {
				mentioned = append(mentioned, pkg.Name+"."+n.Sel.Name)
			}
		case *ast.Ident:
			if !slices.Contains(selected, n) {
				mentioned = append(mentioned, prefix+n.Name)
			}
		}
	}
	u[prefix+name] = mentioned
}

// reaches reports whether a declaration uses one of the targets.
func (u uses) reaches(from string, targets []string) bool {
	isSeen := map[string]bool{}
	var visit func(string) bool
	visit = func(name string) bool {
		if isSeen[name] {
			return false
		}
		isSeen[name] = true
		return slices.Contains(targets, name) || slices.ContainsFunc(u[name], visit)
	}
	return visit(from)
}
