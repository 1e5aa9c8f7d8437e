package applysearch

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/hashicorp/hcl/v2/hclwrite"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Attributes are HCL expressions by attribute path, such as "retry.max_retries". A path that starts with
// "lifecycle." goes into the lifecycle block.
type Attributes map[string]string

// Estate is a Terraform configuration and the broker setup that it is applied to.
type Estate struct {
	// Resources are keyed by address, such as "redeliver_nats_topic.orders".
	Resources map[string]Attributes `json:"resources"`
	// Second has the resources of another team's state, whose names start with [SecondPrefix].
	Second map[string]Attributes `json:"second,omitempty"`
	// Setup has driver-specific settings, such as server limits or another team's objects.
	Setup map[string]string `json:"setup,omitempty"`
}

// SecondPrefix starts the name of each resource in [Estate.Second].
const SecondPrefix = "second_"

// IsInSecondState reports whether a resource belongs to [Estate.Second].
func IsInSecondState(address string) bool { return strings.Contains(address, "."+SecondPrefix) }

// Change sets one attribute. An empty value removes the attribute, and a new address adds a resource.
type Change struct {
	Address   string `json:"address"`
	Attribute string `json:"attribute"`
	Value     string `json:"value"`
}

// The attributes of changes that act on a whole resource. Their value is "true".
const (
	// Remove deletes the resource from the configuration.
	Remove = "+remove"
	// Replace passes the resource to -replace.
	Replace = "+replace"
)

func (c Change) deletes() bool { return c.Attribute == Remove || c.Attribute == Replace }

func (c Change) String() string {
	if c.Value == "" {
		return c.Address + "." + c.Attribute + " = null"
	}
	return c.Address + "." + c.Attribute + " = " + c.Value
}

// Quote returns a string as an HCL expression.
func Quote(s string) string { return strconv.Quote(s) }

// TypeOf returns the resource type of an address.
func TypeOf(address string) string {
	resourceType, _, _ := strings.Cut(address, ".")
	return resourceType
}

// Addresses returns the sorted addresses of the resources of these types, or of all resources.
func (e Estate) Addresses(types ...string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(e.Resources)), func(address string) bool {
		return len(types) > 0 && !slices.Contains(types, TypeOf(address))
	})
}

// With returns a copy of the estate with the changes made.
func (e Estate) With(changes ...Change) Estate {
	edited := Estate{Resources: cloneResources(e.Resources), Second: cloneResources(e.Second), Setup: e.Setup}
	for _, c := range changes {
		resources := edited.Resources
		if IsInSecondState(c.Address) {
			resources = edited.Second
		}

		if c.Attribute == Remove {
			delete(resources, c.Address)
		}
		if c.deletes() {
			continue
		}
		if c.Value == "" {
			delete(resources[c.Address], c.Attribute)
			continue
		}
		if resources[c.Address] == nil {
			resources[c.Address] = Attributes{}
		}
		resources[c.Address][c.Attribute] = c.Value
	}
	return edited
}

func cloneResources(resources map[string]Attributes) map[string]Attributes {
	clone := map[string]Attributes{}
	for address, attributes := range resources {
		clone[address] = maps.Clone(attributes)
	}
	return clone
}

// SecondState returns the other team's configuration.
func (e Estate) SecondState() Estate { return Estate{Resources: e.Second, Setup: e.Setup} }

// HCL renders the resources.
func (e Estate) HCL() string {
	var b strings.Builder
	for _, address := range e.Addresses() {
		resourceType, name, _ := strings.Cut(address, ".")
		fmt.Fprintf(&b, "resource %q %q {\n", resourceType, name)
		e.Resources[address].render(&b)
		b.WriteString("}\n")
	}
	return string(hclwrite.Format([]byte(b.String())))
}

func (a Attributes) render(b *strings.Builder) {
	nested := map[string]Attributes{}
	for _, path := range slices.Sorted(maps.Keys(a)) {
		parent, child, isNested := strings.Cut(path, ".")
		switch {
		case a[path] == "":
		case !isNested:
			fmt.Fprintf(b, "%s = %s\n", path, a[path])
		case nested[parent] == nil:
			nested[parent] = Attributes{child: a[path]}
		default:
			nested[parent][child] = a[path]
		}
	}
	for _, parent := range slices.Sorted(maps.Keys(nested)) {
		if parent == "lifecycle" {
			b.WriteString("lifecycle {\n")
		} else {
			b.WriteString(parent + " = {\n")
		}
		nested[parent].render(b)
		b.WriteString("}\n")
	}
}

// Deployment is an estate with the values that Terraform computed for it, from a state or a saved plan.
type Deployment struct {
	Estate
	values map[string]map[string]json.RawMessage
}

// Addresses is [Estate.Addresses] for both states.
func (d Deployment) Addresses(types ...string) []string {
	return slices.Concat(d.Estate.Addresses(types...), d.SecondState().Addresses(types...))
}

// Value decodes a top-level attribute. It returns the zero value if the attribute is null, unknown or of another type.
func Value[T any](d Deployment, address, attribute string) T {
	var value T
	if json.Unmarshal(d.values[address][attribute], &value) != nil {
		var zero T
		return zero
	}
	return value
}

// Text returns a top-level string attribute, or "".
func (d Deployment) Text(address, attribute string) string {
	return Value[string](d, address, attribute)
}

// Manifests returns the topics' manifests by address.
func (d Deployment) Manifests() map[string]topology.Manifest {
	manifests := map[string]topology.Manifest{}
	for address := range d.values {
		var m topology.Manifest
		if json.Unmarshal([]byte(d.Text(address, "manifest")), &m) == nil {
			manifests[address] = m
		}
	}
	return manifests
}
