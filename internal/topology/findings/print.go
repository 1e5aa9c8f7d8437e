package findings

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Printer prints findings in one format.
type Printer struct {
	// Heading returns the line that introduces a finding. It is nil if the sentences name their subjects.
	Heading func(topology.Finding) string
	// Name formats a subject in a list, and Prose formats sentences. Both get users' text.
	Name, Prose func(string) string
	// Indent starts each line below a heading.
	Indent string
	// Width is the column at which lists of subjects wrap. They do not wrap if it is 0.
	Width int
}

// Plain prints a diagnostic's detail, for findings whose sentences name their subjects.
var Plain = Printer{Name: strconv.Quote, Prose: func(text string) string { return text }}

// Detail prints the groups of [Fold] without empty lines, and without a final line break.
func (p Printer) Detail(list []topology.Finding) string {
	var out strings.Builder
	for _, g := range Fold(list) {
		out.WriteString(p.Group(g))
	}
	return strings.TrimSuffix(out.String(), "\n")
}

// Print prints the groups of [Fold], with an empty line before each.
func (p Printer) Print(list []topology.Finding) string {
	var out strings.Builder
	for _, g := range Fold(list) {
		out.WriteString("\n" + p.Group(g))
	}
	return out.String()
}

// Group prints each effect for its first subject and lists the other subjects. It ends with the cause and the fix.
func (p Printer) Group(g Group) string {
	var out strings.Builder
	for _, effect := range g {
		if p.Heading != nil {
			out.WriteString(p.Heading(effect[0]) + "\n")
		}
		out.WriteString(p.line(effect[0].Effect))
		out.WriteString(p.Others(effect))
	}

	first := g[0][0]
	return out.String() + p.line(first.Cause) + p.line(first.Fix)
}

func (p Printer) line(sentences string) string {
	if sentences == "" {
		return ""
	}
	return p.Indent + p.Prose(sentences) + "\n"
}

// Others lists the subjects of an effect after the first. It returns "" if there are none.
func (p Printer) Others(effect Effect) string {
	hasScopes := slices.ContainsFunc(effect, func(f topology.Finding) bool { return f.Scope != effect[0].Scope })

	var names []string
	isListed := map[string]bool{p.subject(effect[0], hasScopes): true}
	for _, f := range effect {
		if name := p.subject(f, hasScopes); !isListed[name] {
			isListed[name] = true
			names = append(names, name)
		}
	}

	switch len(names) {
	case 0:
		return ""
	case 1:
		return p.Indent + "The same holds for " + names[0] + ".\n"
	}
	return p.wrap(fmt.Sprintf("The same holds for %d more:", len(names)), names)
}

// subject names a finding's object. It adds the topic unless the object is named after it.
func (p Printer) subject(f topology.Finding, withScope bool) string {
	name := p.Name(f.Object)
	switch {
	case f.Object == "":
		name = p.Name(f.Topic)
	case !strings.Contains(f.Object, f.Topic):
		name += " of topic " + p.Name(f.Topic)
	}

	if withScope && f.Scope != "" {
		name += " in " + p.Name(f.Scope)
	}
	return name
}

func (p Printer) wrap(start string, names []string) string {
	var out strings.Builder
	line := p.Indent + start

	for i, name := range names {
		separator := ","
		if i == len(names)-1 {
			separator = "."
		}

		if longer := line + " " + name + separator; p.Width == 0 || utf8.RuneCountInString(longer) <= p.Width {
			line = longer
		} else {
			out.WriteString(line + "\n")
			line = p.Indent + "  " + name + separator
		}
	}
	return out.String() + line + "\n"
}
