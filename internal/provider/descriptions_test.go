package provider

import (
	"regexp"
	"testing"

	"github.com/hashicorp/terraform-plugin-framework/providerserver"
	"github.com/hashicorp/terraform-plugin-go/tfprotov6"
)

var (
	codeSpan    = regexp.MustCompile("`[^`]*`")
	sentenceEnd = regexp.MustCompile(`[.!?]\)?\s+\S`)
)

func countSentences(markdown string) int {
	return 1 + len(sentenceEnd.FindAllString(codeSpan.ReplaceAllString(markdown, "code"), -1))
}

func TestCountSentences(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]int{
		"Needs RabbitMQ 4.3; see [the guide](../guides/custom).": 1,
		"Such as `a. b`. `0` disables it.":                       2,
		"One. (Two.) Three?\n\nFour":                             4,
	} {
		if got := countSentences(text); got != want {
			t.Errorf("%q has %d sentences, want %d", text, got, want)
		}
	}
}

// TestAttributeDescriptionsAreShort allows three sentences per attribute and function parameter. Details belong in a guide.
func TestAttributeDescriptionsAreShort(t *testing.T) {
	t.Parallel()
	server, err := providerserver.NewProtocol6WithError(New("test")())()
	if err != nil {
		t.Fatal(err)
	}
	resp, err := server.GetProviderSchema(t.Context(), &tfprotov6.GetProviderSchemaRequest{})
	if err != nil {
		t.Fatal(err)
	}
	checked := 0
	check := func(name, description string) {
		checked++
		if n := countSentences(description); n > 3 {
			t.Errorf("%s has %d sentences, want at most 3: %s", name, n, description)
		}
	}
	var checkAttributes func(string, []*tfprotov6.SchemaAttribute)
	checkAttributes = func(parent string, attributes []*tfprotov6.SchemaAttribute) {
		for _, a := range attributes {
			check(parent+"."+a.Name, a.Description)
			if a.NestedType != nil {
				checkAttributes(parent+"."+a.Name, a.NestedType.Attributes)
			}
		}
	}
	var checkBlock func(string, *tfprotov6.SchemaBlock)
	checkBlock = func(name string, block *tfprotov6.SchemaBlock) {
		checkAttributes(name, block.Attributes)
		for _, nested := range block.BlockTypes {
			check(name+"."+nested.TypeName, nested.Block.Description)
			checkBlock(name+"."+nested.TypeName, nested.Block)
		}
	}

	checkBlock("provider", resp.Provider.Block)
	for kind, schemas := range map[string]map[string]*tfprotov6.Schema{
		"resource": resp.ResourceSchemas, "data": resp.DataSourceSchemas, "list": resp.ListResourceSchemas,
	} {
		for name, schema := range schemas {
			checkBlock(kind+"."+name, schema.Block)
		}
	}
	for name, action := range resp.ActionSchemas {
		checkBlock("action."+name, action.Schema.Block)
	}
	for name, function := range resp.Functions {
		for _, p := range function.Parameters {
			check("function."+name+"."+p.Name, p.Description)
		}
	}
	if checked < 200 {
		t.Errorf("only %d descriptions were found in the schema", checked)
	}
}
