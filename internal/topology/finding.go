package topology

import (
	"net/url"
	"strings"
)

// AuditRule is the stable name of an audit rule. Users ignore findings by it, so it never changes.
type AuditRule string

// Severity says how certain a finding is.
type Severity string

// The severities of findings.
const (
	// SeverityError means that the topology loses messages or leaves them stuck.
	SeverityError Severity = "error"
	// SeverityWarning means that the loss may be intended, or depends on how applications behave.
	SeverityWarning Severity = "warning"
)

// Finding is a place where a broker can lose messages or leave them stuck.
type Finding struct {
	Rule     AuditRule `json:"rule"`
	Severity Severity  `json:"severity"`
	// Scope is the vhost or the region. It is "" if a file does not name its vhost.
	Scope string `json:"scope"`
	// Object is the name of the queue or policy. A rule has at most one finding for an object.
	Object string `json:"object"`
	// Consequence and Fix are one sentence each.
	Consequence string `json:"consequence"`
	Fix         string `json:"fix"`
}

// ID is "RULE:OBJECT@SCOPE", or "RULE:OBJECT" without a scope. Names are percent-encoded, so an id is printable ASCII
// without spaces, commas or quotes.
func (f Finding) ID() string {
	id := string(f.Rule) + ":" + escapeID(f.Object)
	if f.Scope != "" {
		id += "@" + escapeID(f.Scope)
	}
	return id
}

var idEscapes = strings.NewReplacer("%2F", "/", "@", "%40", "$", "%24", "&", "%26")

func escapeID(name string) string { return idEscapes.Replace(url.PathEscape(name)) }

// Findings collects findings without a scope. Object is the subject of those that are added next.
type Findings struct {
	Object string
	List   []Finding
}

// Add adds a finding if its rule applies.
func (f *Findings) Add(applies bool, rule AuditRule, severity Severity, consequence, fix string) {
	if applies {
		f.List = append(f.List, Finding{Rule: rule, Severity: severity, Object: f.Object, Consequence: consequence, Fix: fix})
	}
}
