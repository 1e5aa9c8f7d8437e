package manual

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"
	tfjson "github.com/hashicorp/terraform-json"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

var (
	ourModule = regexp.MustCompile(`source\s*= "[^"]*/(modules/[\w-]+)[^"]*"`)
	// reference matches the kind, the name and the attribute in a reference to a variable or a resource.
	reference = regexp.MustCompile(`^(var|[a-z]+_\w+)\.([\w-]+)(?:\.(\w+))?`)
)

func isOurs(name string) bool { return strings.HasPrefix(name, "redeliver") }

// checkTerraform validates each block as a module of one configuration. Validation connects to nothing.
func checkTerraform(t *testing.T, blocks []*block) {
	t.Helper()
	all := loadSchemas(tftest.NewProtocol(t))
	cli := tftest.NewCLI(t, "variable \"unknown\" {}\n")
	cli.Copy(repository+"modules", "modules")
	header := cli.Read("main.tf")

	modules := map[string]*block{}
	for i, b := range blocks {
		code := withUnknownInputs(b, all, validatable(b, all))
		if code == "" || len(b.faults) > 0 {
			continue
		}

		name := fmt.Sprint("block", i)
		modules[name] = b
		testkit.Must(t, os.Mkdir(filepath.Join(cli.Dir, name), 0o700))
		cli.Write(name+"/main.tf", header+code)
		cli.Write(name+".tf", moduleCall(name, parseHCL(b, header+code)))
	}

	cli.Must("get", "-no-color")
	out, _ := cli.Try("validate", "-json") // the diagnostics explain a failure
	var result tfjson.ValidateOutput
	if err := json.Unmarshal([]byte(out), &result); err != nil {
		t.Fatalf("%v: %s", err, out)
	}

	for _, d := range result.Diagnostics {
		if d.Range == nil || modules[filepath.Dir(d.Range.Filename)] == nil {
			t.Errorf("%s: %s", d.Summary, d.Detail)
			continue
		}
		modules[filepath.Dir(d.Range.Filename)].failf("%s: %s", d.Summary, d.Detail)
	}
}

// moduleCall passes an unknown value for each variable of a module.
func moduleCall(name string, module *hclsyntax.Body) string {
	arguments := []string{fmt.Sprintf("source = %q", "./"+name)}
	for _, part := range module.Blocks {
		if part.Type == "variable" {
			arguments = append(arguments, part.Labels[0]+" = var.unknown")
		}
	}
	return fmt.Sprintf("module %q {\n%s\n}\n", name, strings.Join(arguments, "\n"))
}

func parseHCL(b *block, code string) *hclsyntax.Body {
	file, problems := hclsyntax.ParseConfig([]byte(code), "block", hcl.InitialPos)
	if problems.HasErrors() {
		b.failf("%v", problems)
		return &hclsyntax.Body{}
	}
	return file.Body.(*hclsyntax.Body)
}

// withResource returns a block's code. It puts bare arguments into the topic that the marker names.
func withResource(b *block) string {
	if len(parseHCL(b, b.code).Attributes) == 0 {
		return b.code
	}

	resource := b.markers["part of"]
	if resource == "" {
		b.failf("the arguments have no resource: put <!-- part of: RESOURCE_TYPE --> above the block")
	}
	return fmt.Sprintf("resource %q \"a\" {\nname = \"a\"\ndead_letter_queue = var.queue\n%s}\n", resource, b.code)
}

// validatable checks a block against the schemas. It returns the parts that Terraform can validate without a download.
func validatable(b *block, all schemas) string {
	code := withResource(b)
	source := func(r hcl.Range) string { return code[r.Start.Byte:r.End.Byte] }
	var kept strings.Builder

	for i, part := range parseHCL(b, code).Blocks {
		text := source(part.Range()) + "\n"
		hasSchema := slices.Contains([]string{"provider", "resource", "data", "list", "action"}, part.Type)

		switch {
		case part.Type == "terraform":
		case part.Type == "import" || part.Type == "moved" || part.Type == "removed":
			all.checkAddresses(b, part.Body)
		case part.Type == "module" && !ourModule.MatchString(text):
			b.failf("the module is not in modules/: put <!-- unchecked: REASON --> above the block")
		case !hasSchema || len(part.Labels) == 0:
			kept.WriteString(ourModule.ReplaceAllString(text, `source = "../$1"`))
		case !isOurs(part.Labels[0]):
			for name, attribute := range part.Body.Attributes {
				fmt.Fprintf(&kept, "output \"%s%d\" {\nvalue = %s\n}\n", name, i, source(attribute.Expr.Range()))
			}
		default:
			checkBody(b, part.Body, all.find(b, part.Type, part.Labels[0]))
			// Terraform warns of an empty provider block in a module.
			isEmptyProvider := part.Type == "provider" && len(part.Body.Attributes)+len(part.Body.Blocks) == 0
			if part.Type != "list" && part.Type != "action" && !isEmptyProvider {
				kept.WriteString(text)
			}
		}
	}
	return kept.String()
}

// withUnknownInputs replaces each reference to a variable or a resource that the code does not declare.
func withUnknownInputs(b *block, all schemas, code string) string {
	var references []hcl.Range
	_ = hclsyntax.VisitAll(parseHCL(b, code), func(node hclsyntax.Node) hcl.Diagnostics {
		if _, ok := node.(*hclsyntax.ScopeTraversalExpr); ok {
			references = append(references, node.Range())
		}
		return nil
	})
	slices.SortFunc(references, func(x, y hcl.Range) int { return y.Start.Byte - x.Start.Byte })

	for _, r := range slices.Compact(references) {
		parts := reference.FindStringSubmatch(code[r.Start.Byte:r.End.Byte])
		if parts == nil {
			continue
		}

		declaration := fmt.Sprintf("resource %q %q", parts[1], parts[2])
		if parts[1] == "var" {
			declaration = fmt.Sprintf("variable %q", parts[2])
		}
		if strings.Contains(code, declaration) {
			continue
		}

		if isOurs(parts[1]) && parts[3] != "" {
			attributeType(b, all.find(b, "resource", parts[1]), parts[3])
		}
		code = code[:r.Start.Byte] + "var.unknown" + code[r.End.Byte:]
	}
	return code
}
