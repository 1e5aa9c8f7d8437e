// Package importconfig writes Terraform configuration for the topics on a live broker. A separate package for each
// broker recognises the topics.
package importconfig

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"
	"github.com/hashicorp/hcl/v2/hclwrite"
	"github.com/zclconf/go-cty/cty"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// File is Terraform configuration that is being written, whatever the broker.
type File struct {
	file          *hclwrite.File
	labels        map[string]bool
	resourceCount int
	// Topics lists the recognised topics, and Notes describe the configuration's omissions.
	Topics, Notes []string
	// Adopted are the queues in the configuration, and Skipped the queues that were read and left out.
	Adopted []string
	Skipped []SkippedQueue
	// Unread names the kinds of objects that the broker may have, and that were not read. It may be "".
	Unread string
	// Location describes the location that was read, such as a vhost or region. Place is its machine-readable form.
	Location string
	Place    map[string]any
}

// SkippedQueue is a queue that the configuration leaves out, with the reason.
type SkippedQueue struct {
	Queue string `json:"queue"`
	// VHost is set if several vhosts were read.
	VHost  string `json:"vhost,omitempty"`
	Reason string `json:"reason"`
}

// Options say which topics are looked for.
type Options struct {
	// Conventions names the conventions to look for; nil means all that the broker supports. A convention is a
	// library's scheme for the names and arguments of a topic's queues.
	Conventions []string
	// Group is the consumer group. Prefix limits the search by queue name on a broker without vhosts.
	Group, Prefix string
}

// SelectConventions returns the requested conventions, which must be among the supported conventions. brokerText is
// part of the error message: it names the broker, and says why it supports no others.
func (o Options) SelectConventions(supported []topology.Convention, brokerText string) ([]topology.Convention, error) {
	if len(o.Conventions) == 0 {
		return supported, nil
	}
	var chosen []topology.Convention
	for _, name := range o.Conventions {
		c, err := topology.ParseConvention(name)
		// A broker can have a convention that ParseConvention does not know.
		if brokerSpecific := topology.Convention(name); slices.Contains(supported, brokerSpecific) {
			c = brokerSpecific
		} else if err != nil {
			return nil, ops.Invalidf("--convention: %w", err)
		}
		if !slices.Contains(supported, c) {
			return nil, ops.Invalidf("--convention %q does not work on %s", c, brokerText)
		}
		chosen = append(chosen, c)
	}
	return chosen, nil
}

// NewFile returns an empty file.
func NewFile() *File {
	return &File{file: hclwrite.NewEmptyFile(), labels: map[string]bool{}}
}

// String returns the formatted configuration.
func (f *File) String() string {
	text := string(hclwrite.Format(f.file.Bytes()))
	if text != "" && f.Unread != "" {
		text += "\n# Not read: " + f.Unread + ".\n"
	}
	return text
}

// Note records something that a topic's configuration omits.
func (f *File) Note(topic, format string, args ...any) {
	f.Notes = append(f.Notes, fmt.Sprintf("topic %q: ", topic)+fmt.Sprintf(format, args...))
}

// Skip records that the configuration leaves a queue out.
func (f *File) Skip(queue, reason string) {
	f.Skipped = append(f.Skipped, SkippedQueue{Queue: queue, Reason: reason})
}

// Label returns a unique Terraform name for a topic's resources.
func (f *File) Label(topic string) string { return f.LabelOf("topic", topic) }

// LabelOf returns a resource name that no other object of this kind has.
func (f *File) LabelOf(kind, name string) string {
	identifier := strings.Map(func(r rune) rune {
		if r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || r == '_' || r == '-' {
			return r
		}
		return '_'
	}, name)
	if !hclsyntax.ValidIdentifier(identifier) {
		identifier = kind + "_" + identifier
	}
	label := identifier
	for n := 2; f.labels[kind+"."+label]; n++ {
		label = fmt.Sprintf("%s_%d", identifier, n)
	}
	f.labels[kind+"."+label] = true
	return label
}

// Import appends an import block and a resource block, and returns the resource's body. It omits the import block if id
// is empty.
func (f *File) Import(kind, label, id string) *hclwrite.Body {
	body := f.file.Body()
	if f.resourceCount > 0 {
		body.AppendNewline()
	}
	f.resourceCount++
	if id != "" { // otherwise the apply creates the resource
		imports := body.AppendNewBlock("import", nil).Body()
		imports.SetAttributeTraversal("to", Traversal(kind, label))
		imports.SetAttributeValue("id", Text(id))
		body.AppendNewline()
	}
	return body.AppendNewBlock("resource", []string{kind, label}).Body()
}

// SetConvention sets a resource's convention and consumer_group attributes.
func (f *File) SetConvention(body *hclwrite.Body, convention topology.Convention, group string) {
	body.SetAttributeValue("convention", Text(string(convention)))
	SetText(body, "consumer_group", group)
}

// Text converts a string to a cty value.
func Text(s string) cty.Value { return cty.StringVal(s) }

// SetText sets an attribute unless its value is empty.
func SetText(body *hclwrite.Body, attribute, value string) {
	if value != "" {
		body.SetAttributeValue(attribute, Text(value))
	}
}

// SetBool sets an attribute unless its value is false.
func SetBool(body *hclwrite.Body, attribute string, value bool) {
	if value {
		body.SetAttributeValue(attribute, cty.True)
	}
}

// SetNumber sets an attribute unless its value is 0.
func SetNumber(body *hclwrite.Body, attribute string, n int64) {
	if n != 0 {
		body.SetAttributeValue(attribute, cty.NumberIntVal(n))
	}
}

// Comment appends a line of comment to a block.
func Comment(body *hclwrite.Body, text string) {
	body.AppendUnstructuredTokens(hclwrite.Tokens{{Type: hclsyntax.TokenComment, Bytes: []byte("# " + text + "\n")}})
}

// SetDuration sets an attribute unless its value is 0.
func SetDuration(body *hclwrite.Body, attribute string, d time.Duration) {
	if d != 0 {
		SetText(body, attribute, topology.FormatDuration(d))
	}
}

// SetTexts sets an attribute to a list unless that is empty.
func SetTexts(body *hclwrite.Body, attribute string, values []string) {
	list := make([]cty.Value, len(values))
	for i, value := range values {
		list[i] = Text(value)
	}
	if len(list) > 0 {
		body.SetAttributeValue(attribute, cty.TupleVal(list))
	}
}

// Durations converts delays to a cty tuple of strings.
func Durations(delays []time.Duration) cty.Value {
	values := make([]cty.Value, len(delays))
	for i, d := range delays {
		values[i] = Text(topology.FormatDuration(d))
	}
	return cty.TupleVal(values)
}

// Value converts an argument's value to a cty value of the matching type.
func Value(value any) cty.Value {
	switch v := value.(type) {
	case string:
		return Text(v)
	case bool:
		return cty.BoolVal(v)
	case int64:
		return cty.NumberIntVal(v)
	case float64:
		return cty.NumberFloatVal(v)
	case []any:
		values := make([]cty.Value, len(v))
		for i, element := range v {
			values[i] = Value(element)
		}
		return cty.TupleVal(values)
	case topology.Arguments:
		return Value(map[string]any(v))
	case map[string]any:
		fields := make(map[string]cty.Value, len(v))
		for name, element := range v {
			fields[name] = Value(element)
		}
		return cty.ObjectVal(fields)
	}
	return cty.NullVal(cty.DynamicPseudoType)
}

// Traversal returns an HCL reference such as type.label.name.
func Traversal(root string, rest ...string) hcl.Traversal {
	out := hcl.Traversal{hcl.TraverseRoot{Name: root}}
	for _, name := range rest {
		out = append(out, hcl.TraverseAttr{Name: name})
	}
	return out
}

// EscapeID escapes text for use in an import id.
func EscapeID(text string) string { return strings.ReplaceAll(url.QueryEscape(text), "+", "%20") }

// ImportID returns a Terraform import id: the parameter head, followed by a query string for the consumer group and the
// convention. extraParams adds alternating keys and values, for names that the convention does not derive.
func ImportID(head string, convention topology.Convention, group string, extraParams ...string) string {
	if convention == topology.Redeliver {
		convention = ""
	}
	separator := "?"
	params := append([]string{"consumer_group", group, "convention", string(convention)}, extraParams...)
	for p := range slices.Chunk(params, 2) {
		if p[1] != "" {
			head += separator + p[0] + "=" + EscapeID(p[1])
			separator = "&"
		}
	}
	return head
}
