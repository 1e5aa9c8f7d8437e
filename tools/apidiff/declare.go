package main

import (
	"bytes"
	"fmt"
	"go/format"
	"go/types"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// mark ends a placeholder for a package name, as in "p3ˑ.Config", where 3 is an index into writer.packages. The
// function declarations searches its output for placeholders to find the referenced types, and then replaces them.
const mark = "ˑ"

var marked = regexp.MustCompile(`p(\d+)` + mark + `\.(\w+)`)

// module is the prefix of this module's import paths. Its packages count as internal if they are not in writer.public.
const module = "github.com/redeliver/terraform-provider-redeliver/"

// textMethods lists the methods of internal types that count as API, because fmt, encoding/json and errors call them.
// Other methods are left out: redeliver.Manifest.Contract says that its type is internal, and applications read only
// its fields.
var textMethods = []string{"Error", "String", "MarshalJSON", "MarshalText", "UnmarshalJSON", "UnmarshalText"}

// writer writes the declarations of one package.
type writer struct {
	pkg      *types.Package
	public   []string // the packages of this module that applications import
	packages []*types.Package
	out      bytes.Buffer
}

// declarations returns the exported API of a package as Go source, with the internal types that it references.
func declarations(pkg *types.Package, public []string) ([]byte, error) {
	w := &writer{pkg: pkg, public: public}
	for _, name := range pkg.Scope().Names() {
		if object := pkg.Scope().Lookup(name); object.Exported() {
			w.declare(object)
		}
	}
	imports := map[string]bool{}
	seen := map[string]bool{}
	for again := true; again; {
		again = false
		for _, found := range marked.FindAllStringSubmatch(w.out.String(), -1) {
			if seen[found[0]] {
				continue
			}
			seen[found[0]] = true
			from := w.packages[number(found[1])]
			switch {
			case !w.declares(from):
				imports[from.Path()] = true
			case from != pkg || !types.NewTypeName(0, nil, found[2], nil).Exported():
				object := from.Scope().Lookup(found[2])
				if object == nil {
					return nil, fmt.Errorf("%s.%s is not in the compiled package", from.Path(), found[2])
				}
				w.declare(object)
				again = true
			}
		}
	}
	var file strings.Builder
	fmt.Fprintf(&file, "package %s\n\n", pkg.Name())
	for _, path := range slices.Sorted(maps.Keys(imports)) {
		fmt.Fprintf(&file, "import %q\n", path)
	}
	file.WriteString(marked.ReplaceAllStringFunc(w.out.String(), func(text string) string {
		found := marked.FindStringSubmatch(text)
		return w.named(w.packages[number(found[1])], found[2])
	}))
	return format.Source([]byte(file.String()))
}

func number(text string) int {
	n, _ := strconv.Atoi(text) // the pattern has digits only
	return n
}

// declares reports whether the generated file declares a package's types instead of importing them. It does so for
// w.pkg and for internal packages.
func (w *writer) declares(from *types.Package) bool {
	return from == w.pkg || strings.HasPrefix(from.Path(), module) && !slices.Contains(w.public, from.Path())
}

// named returns a type's name in the generated file.
func (w *writer) named(from *types.Package, name string) string {
	switch {
	case from == w.pkg:
		return name
	case w.declares(from):
		return from.Name() + "_" + name
	default:
		return from.Name() + "." + name
	}
}

// qualify is a [types.Qualifier] that returns a package's placeholder: see [mark].
func (w *writer) qualify(from *types.Package) string {
	i := slices.Index(w.packages, from)
	if i < 0 {
		i = len(w.packages)
		w.packages = append(w.packages, from)
	}
	return fmt.Sprintf("p%d%s", i, mark)
}

func (w *writer) text(t types.Type) string { return types.TypeString(t, w.qualify) }

func (w *writer) declare(object types.Object) {
	w.out.WriteByte('\n')
	switch object := object.(type) {
	case *types.Const:
		kind := w.text(object.Type())
		if basic, ok := object.Type().(*types.Basic); ok && basic.Info()&types.IsUntyped != 0 {
			kind = ""
		}
		fmt.Fprintf(&w.out, "const %s %s = %s\n", object.Name(), kind, object.Val().ExactString())
	case *types.Var:
		fmt.Fprintf(&w.out, "var %s %s\n", object.Name(), w.text(object.Type()))
	case *types.Func:
		w.function("", object)
	case *types.TypeName:
		w.typeName(object)
	}
}

func (w *writer) function(receiver string, f *types.Func) {
	fmt.Fprintf(&w.out, "func %s%s", receiver, f.Name())
	types.WriteSignature(&w.out, f.Signature(), w.qualify)
	if f.Signature().TypeParams() != nil {
		w.out.WriteString(" {}") // Go wants generic functions to have a body
	}
	w.out.WriteByte('\n')
}

func (w *writer) typeName(object *types.TypeName) {
	name := w.qualify(object.Pkg()) + "." + object.Name()
	named, ok := object.Type().(*types.Named)
	if !ok || object.IsAlias() {
		fmt.Fprintf(&w.out, "type %s = %s\n", name, w.text(types.Unalias(object.Type())))
		return
	}
	var parameters []string
	for p := range named.TypeParams().TypeParams() {
		parameters = append(parameters, p.Obj().Name()+" "+w.text(p.Constraint()))
	}
	if parameters != nil {
		name += "[" + strings.Join(parameters, ", ") + "]"
	}
	fmt.Fprintf(&w.out, "type %s %s\n", name, w.text(visible(named.Underlying())))
	for method := range named.Methods() {
		if method.Exported() && (object.Pkg() == w.pkg || slices.Contains(textMethods, method.Name())) {
			w.function("("+w.text(method.Signature().Recv().Type())+") ", method)
		}
	}
}

// visible replaces a struct's unexported fields with one blank field, which is comparable only if they all are.
// Embedded fields stay, because they promote fields and methods. Other types are returned unchanged.
func visible(t types.Type) types.Type {
	whole, ok := t.(*types.Struct)
	if !ok {
		return t
	}
	var fields []*types.Var
	var tags []string
	var hidden types.Type
	for i := range whole.NumFields() {
		field := whole.Field(i)
		if field.Exported() || field.Embedded() {
			fields, tags = append(fields, field), append(tags, whole.Tag(i))
			continue
		}
		if hidden == nil {
			hidden = types.NewStruct(nil, nil)
		}
		if !types.Comparable(field.Type()) {
			hidden = types.NewSlice(types.NewStruct(nil, nil))
		}
	}
	if hidden != nil {
		fields = append(fields, types.NewField(0, nil, "_", hidden, false))
	}
	return types.NewStruct(fields, tags)
}
