package driftsearch

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
)

// event is one line of Terraform's machine-readable output.
type event struct {
	Type       string
	Diagnostic struct{ Severity, Summary, Detail, Address string }
	Change     struct{ Resource struct{ Addr string } }
}

// output is the result of a plan or an apply.
type output struct {
	ok     bool
	events []event
}

// shown is the part of an output that concerns one topic.
type shown struct {
	hasDiff          bool
	warnings, errors string
	// hasFalsePromise is true if a plan says "will repair", but fails or changes nothing.
	hasFalsePromise bool
}

// about selects the events that name the topic, in an address or a text. The name "" selects all.
func (o output) about(name string) (s shown) {
	for _, e := range o.events {
		d := e.Diagnostic
		if strings.Contains(d.Detail, "not the resource that Terraform shows") {
			d.Address = "another resource"
		}
		text := fmt.Sprintf("%s: %s (%s)\n%s\n", d.Severity, d.Summary, d.Address, d.Detail)

		switch {
		case e.Type == "planned_change" && strings.Contains(e.Change.Resource.Addr, name):
			s.hasDiff = true
		case e.Type != "diagnostic" || !strings.Contains(text, name):
		case d.Severity == "error":
			s.errors += text
		default:
			s.warnings += text
		}
	}

	repairsNothing := s.errors != "" || o.ok && !s.hasDiff
	s.hasFalsePromise = repairsNothing && says(s.warnings, "will repair")
	return s
}

func (s *shown) add(next shown) {
	s.hasDiff = s.hasDiff || next.hasDiff
	s.hasFalsePromise = s.hasFalsePromise || next.hasFalsePromise
	s.errors += next.errors
	if !strings.Contains(s.warnings, next.warnings) {
		s.warnings += next.warnings
	}
}

func (s shown) String() string { return s.errors + s.warnings }

// report is the result of verify for one topic.
type report struct {
	verdict Verdict
	// text has the report's JSON, without the escapes of quotes and angle brackets.
	text string
}

func (r report) String() string { return r.text }

// UnmarshalJSON reads an element of the output of "redeliver verify --output json".
func (r *report) UnmarshalJSON(text []byte) error {
	var view struct {
		InOrder  bool `json:"in_order"`
		Warnings []string
	}
	if err := json.Unmarshal(text, &view); err != nil {
		return err
	}

	switch {
	case !view.InOrder:
		r.verdict = Fails
	case len(view.Warnings) > 0:
		r.verdict = Warns
	default:
		r.verdict = Passes
	}

	var compact bytes.Buffer
	err := json.Compact(&compact, text)
	r.text = strings.NewReplacer(`\"`, `"`, `\u003c`, "<", `\u003e`, ">").Replace(compact.String())
	return err
}
