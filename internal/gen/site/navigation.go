package main

import (
	"cmp"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
)

var brokerPrefix = regexp.MustCompile(`^redeliver_[a-z]+_`)

// Sections are in alphabetical order, except that these come first and last.
var (
	firstSections = []string{"Getting started", "Writing services", "Operations", "RabbitMQ"}
	lastSections  = []string{"Reference", "Functions", "Commands"}
)

// navigation returns the setting nav, with a section for each subcategory. A section lists its guides, and then has a
// subsection for each other kind of page.
func navigation(pages []page) string {
	pages = slices.SortedFunc(slices.Values(pages), func(a, b page) int {
		return cmp.Or(
			cmp.Compare(rank(a.section()), rank(b.section())), cmp.Compare(a.section(), b.section()),
			cmp.Compare(a.order(), b.order()), cmp.Compare(a.subsection(), b.subsection()),
			cmp.Compare(strings.ToLower(a.label()), strings.ToLower(b.label())),
		)
	})
	var nav strings.Builder
	nav.WriteString("nav:\n")
	var previous page
	for _, p := range pages {
		indent := ""
		newSection := p.section() != previous.section()
		if p.section() != "" {
			if newSection {
				fmt.Fprintf(&nav, "- %q:\n", p.section())
			}
			indent = "  "
		}
		if p.subsection() != "" {
			if newSection || p.subsection() != previous.subsection() {
				fmt.Fprintf(&nav, "  - %q:\n", p.subsection())
			}
			indent = "    "
		}
		fmt.Fprintf(&nav, "%s- %q: %s\n", indent, p.label(), p.path)
		previous = p
	}
	return nav.String()
}

func rank(section string) int {
	if i := slices.Index(firstSections, section); i >= 0 || section == "" {
		return i - len(firstSections)
	}
	return slices.Index(lastSections, section) + 1
}

// kind names the page's folder below docs, such as "Data sources". It is empty for other pages.
func (p page) kind() string {
	folder, ok := strings.CutPrefix(path.Dir(p.path), "docs/")
	if !ok {
		return ""
	}
	return strings.ToUpper(folder[:1]) + strings.ReplaceAll(folder[1:], "-", " ")
}

func (p page) section() string {
	if path.Dir(p.path) == "docs" {
		return cmp.Or(p.subcategory, "Reference")
	}
	return cmp.Or(p.subcategory, p.kind())
}

func (p page) subsection() string {
	if p.subcategory == "" || p.kind() == "Guides" {
		return ""
	}
	return p.kind()
}

// order sorts a section: its introduction, other guides, resources, and the rest.
func (p page) order() int {
	switch {
	case p.title == p.subcategory, slices.Contains([]string{"Installing", "Tutorial", "The Go library"}, p.title):
		return 0
	case p.subsection() == "":
		return 1
	case p.subsection() == "Resources":
		return 2
	}
	return 3
}

// label is the page's name in the navigation. It omits what the sections above it say: the broker and the kind.
func (p page) label() string {
	switch kind := p.kind(); {
	case p.path == "README.md":
		return "Overview"
	case p.path == "docs/index.md":
		return "Provider and glossary"
	case kind == "", kind == "Guides", kind == "Commands":
		return p.title
	}
	name, _, _ := strings.Cut(p.title, " ")
	return brokerPrefix.ReplaceAllString(name, "")
}
