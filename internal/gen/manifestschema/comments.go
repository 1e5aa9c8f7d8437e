package manifestschema

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"strings"
)

// readComments returns the doc comments of the types in a directory of Go
// source, by "Type", and of their fields, by "Type.Field", each as one line.
// A field without a doc comment gets the comment of the previous field.
func readComments(dir string) (map[string]string, error) {
	files, err := filepath.Glob(filepath.Join(dir, "*.go"))
	if err != nil {
		return nil, fmt.Errorf("comments of %s: %w", dir, err)
	}
	comments := map[string]string{}
	for _, path := range files {
		if strings.HasSuffix(path, "_test.go") {
			continue
		}
		text, err := os.ReadFile(path)
		if err != nil {
			return nil, fmt.Errorf("comments of %s: %w", dir, err)
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, text, parser.ParseComments)
		if err != nil {
			return nil, fmt.Errorf("comments of %s: %w", dir, err)
		}
		for _, decl := range file.Decls {
			if genDecl, ok := decl.(*ast.GenDecl); ok && genDecl.Tok == token.TYPE {
				addTypeComments(genDecl, comments)
			}
		}
	}
	return comments, nil
}

func addTypeComments(decl *ast.GenDecl, comments map[string]string) {
	for _, spec := range decl.Specs {
		typeSpec := spec.(*ast.TypeSpec)
		comments[typeSpec.Name.Name] = oneLine(decl.Doc.Text())
		structType, ok := typeSpec.Type.(*ast.StructType)
		if !ok {
			continue
		}
		lastComment := ""
		for _, field := range structType.Fields.List {
			if field.Doc != nil {
				lastComment = oneLine(field.Doc.Text())
			}
			for _, name := range field.Names {
				comments[typeSpec.Name.Name+"."+name.Name] = lastComment
			}
		}
	}
}

// oneLine joins the lines of a comment and removes the brackets of doc links.
func oneLine(comment string) string {
	return strings.NewReplacer("[", "", "]", "").Replace(strings.Join(strings.Fields(comment), " "))
}
