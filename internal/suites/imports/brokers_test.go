package imports_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// ownBroker matches the files that may ask which broker they are on: those of one broker, and the type of the table of brokers.
var ownBroker = regexp.MustCompile(`(^|/)(rabbitmq|rmq|sqs|nats|redis|kafka)(topology|provider|transport|ops|test)?/|` +
	`_test\.go$|^internal/topology/(kind|manifest_decode|manifest_streams)\.go$`)

// TestBrokersAreNotCompared: everything else asks a table or a capability, so that a new broker is new packages and an entry
// in each table.
func TestBrokersAreNotCompared(t *testing.T) {
	t.Parallel()
	root := filepath.Join("..", "..", "..")
	files := token.NewFileSet()
	checked := 0
	err := filepath.WalkDir(root, func(path string, _ fs.DirEntry, err error) error {
		name, relErr := filepath.Rel(root, path)
		if err != nil || relErr != nil || !strings.HasSuffix(name, ".go") || ownBroker.MatchString(filepath.ToSlash(name)) {
			return err
		}
		file, err := parser.ParseFile(files, path, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		checked++
		for _, at := range comparisons(file) {
			t.Errorf("%s:%d asks which broker it is on: ask a capability, or a table of brokers", name, files.Position(at).Line)
		}
		return nil
	})
	if err != nil || checked < 100 {
		t.Fatalf("%d files were read: %v", checked, err)
	}
}

func TestComparisons(t *testing.T) {
	t.Parallel()
	for code, want := range map[string]int{
		`m.Broker == "sqs"`: 1, `rmqtopology.Name != kind`: 1, `func() { switch m.Broker { case "sqs": } }`: 1,
		`func() { switch kind { case sqstopology.Name: } }`: 1, `tables[m.Broker]`: 0, `a.Name == b.Name`: 0,
		`q.Redis != nil`: 1, `func() { if js := q.JetStream; js != nil {} }`: 1, `q.Stream() != nil`: 0,
	} {
		file, err := parser.ParseFile(token.NewFileSet(), "x.go", "package x\n\nvar _ = "+code, 0)
		if err != nil {
			t.Fatal(err)
		}
		if got := len(comparisons(file)); got != want {
			t.Errorf("%s: %d comparisons, want %d", code, got, want)
		}
	}
}

// comparisons are where a manifest's broker, the name of a broker, or a broker's object in a queue is compared.
func comparisons(file *ast.File) (found []token.Pos) {
	ast.Inspect(file, func(n ast.Node) bool {
		var compared []ast.Expr
		switch n := n.(type) {
		case *ast.BinaryExpr:
			if n.Op == token.EQL || n.Op == token.NEQ {
				compared = []ast.Expr{n.X, n.Y}
			}
		case *ast.IfStmt:
			if init, ok := n.Init.(*ast.AssignStmt); ok && slices.ContainsFunc(init.Rhs, isQueueObject) {
				found = append(found, n.Pos())
			}
		case *ast.SwitchStmt:
			compared = []ast.Expr{n.Tag}
		case *ast.CaseClause:
			compared = n.List
		}
		if slices.ContainsFunc(compared, namesBroker) || slices.ContainsFunc(compared, isQueueObject) {
			found = append(found, n.Pos())
		}
		return true
	})
	return found
}

func namesBroker(e ast.Expr) bool {
	s, ok := e.(*ast.SelectorExpr)
	if !ok {
		return false
	}
	pkg, _ := s.X.(*ast.Ident)
	return s.Sel.Name == "Broker" || s.Sel.Name == "Name" && pkg != nil && pkg.Name != "topology" && strings.HasSuffix(pkg.Name, "topology")
}

func isQueueObject(e ast.Expr) bool {
	s, ok := e.(*ast.SelectorExpr)
	return ok && (s.Sel.Name == "JetStream" || s.Sel.Name == "Redis" || s.Sel.Name == "Kafka")
}
