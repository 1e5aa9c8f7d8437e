package topology

import (
	"net/url"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Rule is the stable name of a kind of finding. Users acknowledge and ignore findings by it, so it never changes.
type Rule string

// Severity says whether a finding needs an action.
type Severity string

// The severities of findings.
const (
	// SeverityError means that the topology cannot do its job, or loses messages. It refuses a plan.
	SeverityError Severity = "error"
	// SeverityWarning means that the effect may be intended, or depends on how applications behave.
	SeverityWarning Severity = "warning"
	// SeverityNote means that the effect is ordinary.
	SeverityNote Severity = "note"
)

// Loss says whether an effect deletes messages. It is "" if it deletes none.
type Loss string

// The kinds of losses.
const (
	// LossPossible means that messages are lost under a condition, which the effect states.
	LossPossible Loss = "possible"
	// LossCertain means that the stored messages are lost.
	LossCertain Loss = "certain"
)

// LossIf returns [LossPossible] if the condition is true.
func LossIf(condition bool) Loss {
	if condition {
		return LossPossible
	}
	return ""
}

// Or returns the worse of two losses.
func (l Loss) Or(other Loss) Loss {
	if l == "" || other == LossCertain {
		return other
	}
	return l
}

// Finding is one thing that a report says: a plan, its summary, verify or an audit. Package findings prints them.
type Finding struct {
	Severity Severity
	Loss     Loss

	// Object names the queue or policy that the finding is about, and Kind may say what it is.
	Kind, Object string
	// Topic is the object's topic, and Scope is its vhost or region. Both are "" if they are not known.
	Topic, Scope string
	// Related lists the other names in the sentences that differ from topic to topic. Findings that differ only in the
	// names of their subjects are printed once.
	Related []string
	// Affected lists the queues that lose messages, if Object is a policy.
	Affected []string

	// Effect says what happens to messages, Cause says why, and Fix says what to do. Each has whole sentences. Cause is
	// "" if the effect includes it.
	Effect, Cause, Fix string
	// Title is the summary of a diagnostic. Terraform prints only the first warning with a title, so findings must
	// share a title if they have the same cause and effect, and only then.
	Title string
	// Attribute names the attribute at which a diagnostic points, or is "".
	Attribute string
	// OptOut names the attribute without which a plan refuses the finding, or is "".
	OptOut string
	// Difference is the setting at fault with a sound value, if verify may report the finding as drift.
	Difference Difference
	// IsProvisional is true if a resource that Terraform has not planned yet may remove the finding.
	IsProvisional bool
	// IsHazard is true if a strict plan for RabbitMQ fails for this warning.
	IsHazard bool
	// OnceKey, unless it is "", makes a plan for RabbitMQ report the finding once, although several resources find it.
	OnceKey string

	Rule Rule
	// Key tells the findings of one rule apart, such as by a policy's name, and Setting those of one key, such as by
	// "max-length=10". Both may be "".
	Key, Setting string
}

// At returns the finding with an attribute.
func (f Finding) At(attribute string) Finding {
	f.Attribute = attribute
	return f
}

// Once returns the finding with a [Finding.OnceKey].
func (f Finding) Once(key string) Finding {
	f.OnceKey = key
	return f
}

// Named returns the finding with the rule by which users acknowledge it.
func (f Finding) Named(rule Rule) Finding {
	f.Rule = rule
	return f
}

// Because returns the finding with an error, if there is one, as its first sentence.
func (f Finding) Because(err error) Finding {
	switch {
	case err == nil:
	case strings.HasPrefix(f.Effect, "\n"):
		f.Effect = Sentence(err) + f.Effect
	default:
		f.Effect = Sentences(Sentence(err), f.Effect)
	}
	return f
}

// When returns a list with the finding if it applies.
func (f Finding) When(applies bool) []Finding {
	if !applies {
		return nil
	}
	return []Finding{f}
}

// Refuses reports whether the finding refuses a plan.
func (f Finding) Refuses() bool { return f.Severity == SeverityError }

// String returns the effect, the cause and the fix.
func (f Finding) String() string { return Sentences(f.Effect, f.Cause, f.Fix) }

// Problem returns the effect and the cause.
func (f Finding) Problem() string { return Sentences(f.Effect, f.Cause) }

// Sentence formats an error as the detail of a diagnostic, with a capital letter and final punctuation.
func Sentence(err error) string {
	text := err.Error()
	first, size := utf8.DecodeRuneInString(text)
	word, _, _ := strings.Cut(text, " ")
	// Attribute and argument names keep their case.
	if unicode.IsLower(first) && !strings.ContainsAny(word, "._") && !strings.HasPrefix(word, "x-") {
		text = string(unicode.ToUpper(first)) + text[size:]
	}
	if text != "" && !strings.ContainsAny(text[len(text)-1:], ".!?}") {
		text += "."
	}
	return text
}

// Sentences joins the texts that are not empty.
func Sentences(texts ...string) string {
	isEmpty := func(text string) bool { return text == "" }
	return strings.Join(slices.DeleteFunc(slices.Clone(texts), isEmpty), " ")
}

// Title joins sentences that have no final period, for a [Finding.Title]. It leaves out those that are empty.
func Title(sentences ...string) string {
	isEmpty := func(text string) bool { return text == "" }
	return strings.Join(slices.DeleteFunc(slices.Clone(sentences), isEmpty), ". ")
}

// ID is the name that acknowledges this finding and no other: "RULE:KEY:SETTING", without the parts that it lacks.
func (f Finding) ID() string {
	names := f.names()
	return names[len(names)-1]
}

// IsAcknowledged reports whether acknowledged has the finding's id, its whole key or its whole rule.
func (f Finding) IsAcknowledged(acknowledged []string) bool {
	return slices.ContainsFunc(f.names(), func(name string) bool { return slices.Contains(acknowledged, name) })
}

// names returns the names that acknowledge the finding, from the widest to the narrowest.
func (f Finding) names() []string {
	names := []string{string(f.Rule)}
	for _, part := range []string{f.Key, f.Setting} {
		if part != "" {
			names = append(names, names[len(names)-1]+":"+part)
		}
	}
	return names
}

// AuditID is "RULE:OBJECT@SCOPE", or "RULE:OBJECT" without a scope. Names are percent-encoded, so an id is printable
// ASCII without spaces, commas or quotes. An audit has at most one finding for a rule and an object.
func (f Finding) AuditID() string {
	id := string(f.Rule) + ":" + escapeID(f.Object)
	if f.Scope != "" {
		id += "@" + escapeID(f.Scope)
	}
	return id
}

var idEscapes = strings.NewReplacer("%2F", "/", "@", "%40", "$", "%24", "&", "%26")

func escapeID(name string) string { return idEscapes.Replace(url.PathEscape(name)) }

// Findings collects findings without a scope. Object and Related are the subjects of those that are added next.
type Findings struct {
	Object  string
	Related []string
	List    []Finding
}

// Add adds a finding if its rule applies.
func (f *Findings) Add(applies bool, rule Rule, severity Severity, effect, fix string) {
	if applies {
		f.List = append(f.List, Finding{
			Rule: rule, Severity: severity, Object: f.Object, Related: f.Related, Effect: effect, Fix: fix,
		})
	}
}
