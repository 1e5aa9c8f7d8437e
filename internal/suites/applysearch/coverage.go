package applysearch

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"
	"github.com/hashicorp/terraform-plugin-go/tfprotov6"
	"pgregory.net/rapid"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider"
)

// checkCoverage checks that every configurable attribute in the provider's schemas has a generator, which makes random
// edits of it, or an entry in Driver.Exemptions. It also fails for a generator or an exemption that has no effect.
func (d Driver) checkCoverage(t *testing.T) {
	attributes := d.configurableAttributes(t)
	d.Exemptions = maps.Clone(d.Exemptions)
	d.Exemptions["*.paused"] = "it changes only the manifest, and suites/following edits it on every broker"
	exemptions := slices.Sorted(maps.Keys(d.Exemptions))
	for _, attribute := range attributes {
		_, hasGenerator := d.Generators[attribute]
		isExempt := slices.ContainsFunc(exemptions, func(key string) bool { return exemptionCovers(key, attribute) })
		if !hasGenerator && !isExempt {
			t.Errorf("%s is never edited: add a generator, or an exemption with its reason", attribute)
		}
	}
	for _, key := range exemptions {
		if !slices.ContainsFunc(attributes, func(attribute string) bool { return exemptionCovers(key, attribute) }) {
			t.Errorf("the exemption %s matches no configurable attribute", key)
		}
		if d.Exemptions[key] == "" {
			t.Errorf("the exemption %s has no reason", key)
		}
	}
	used := d.usedGenerators(t)
	for _, key := range slices.Sorted(maps.Keys(d.Generators)) {
		if !slices.Contains(attributes, key) && !strings.Contains(key, ".+") && !strings.Contains(key, ".lifecycle.") {
			t.Errorf("the generator %s matches no configurable attribute", key)
		}
		if !used[key] {
			t.Errorf("the generator %s changes nothing in any estate", key)
		}
	}
}

func exemptionCovers(exemption, attribute string) bool {
	if path, ok := strings.CutPrefix(exemption, "*"); ok {
		exemption = TypeOf(attribute) + path
	}
	return attribute == exemption || strings.HasPrefix(attribute, exemption+".")
}

// usedGenerators generates random Terraform configurations (estates) and edits without applying them, until every
// generator has made a change. It returns the keys of the generators that did.
func (d Driver) usedGenerators(t *testing.T) map[string]bool {
	used := map[string]bool{}
	for seed := 0; seed < 2000 && len(used) < len(d.Generators); seed++ {
		estate := d.drawEstate(seed)
		for i := range exploredSteps {
			for key, generator := range d.Generators {
				used[key] = used[key] || changesAny(generator, key, estate, seed)
			}
			estate = estate.With(d.drawStep(estate, seed, i).Changes...)
		}
		maps.DeleteFunc(used, func(_ string, isUsed bool) bool { return !isUsed })
		_, problems := hclsyntax.ParseConfig([]byte(estate.HCL()), "main.tf", hcl.InitialPos)
		if problems.HasErrors() {
			t.Fatalf("seed %d: %v\n%s", seed, problems, estate.HCL())
		}
	}
	return used
}

// changesAny reports whether the generator changes any resource of the configuration e.
func changesAny(g Generator, key string, e Estate, seed int) bool {
	return drawFromSeed(seed, func(t *rapid.T) bool {
		return slices.ContainsFunc(targetsOf(key, e), func(target Target) bool { return len(g.drawChanges(t, target)) > 0 })
	})
}

// configurableAttributes returns "TYPE.PATH" for the broker's resources. A list or a set counts as one attribute.
func (d Driver) configurableAttributes(t *testing.T) []string {
	server, err := provider.NewServer("test")
	if err != nil {
		t.Fatal(err)
	}
	schemas, err := server.GetProviderSchema(t.Context(), &tfprotov6.GetProviderSchemaRequest{})
	if err != nil {
		t.Fatal(err)
	}
	var paths []string
	for name, schema := range schemas.ResourceSchemas {
		if strings.HasPrefix(name, "redeliver_"+d.Name+"_") {
			paths = append(paths, attributePaths(name, schema.Block.Attributes)...)
			for _, block := range schema.Block.BlockTypes {
				paths = append(paths, name+"."+block.TypeName)
			}
		}
	}
	if len(paths) == 0 {
		t.Fatalf("the provider has no resources for %q", d.Name)
	}
	slices.Sort(paths)
	return paths
}

func attributePaths(parent string, attributes []*tfprotov6.SchemaAttribute) (paths []string) {
	for _, a := range attributes {
		switch {
		case !a.Required && !a.Optional:
		case a.NestedType != nil && a.NestedType.Nesting == tfprotov6.SchemaObjectNestingModeSingle:
			paths = append(paths, attributePaths(parent+"."+a.Name, a.NestedType.Attributes)...)
		default:
			paths = append(paths, parent+"."+a.Name)
		}
	}
	return paths
}
