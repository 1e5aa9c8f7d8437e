package plansummary

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/brokers"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/findings"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/each"
)

// The functions of this file find the parts of a summary that differ only in the names of their subjects.

// labelledTopic is a topic with a name that no other topic in its location has.
type labelledTopic struct {
	Topic
	label, scope string
}

func (s Summary) labelledTopics() []labelledTopic {
	hasSeveralBrokers := len(findings.GroupBy(s.Topics, func(t Topic) string { return t.Broker })) > 1
	counts := map[[2]string]int{}

	return each.Map(s.Topics, func(t Topic) labelledTopic {
		l := labelledTopic{Topic: t, label: t.Name, scope: t.Location}
		if broker, err := brokers.All.Find(t.Broker); err == nil && l.scope == "" && hasSeveralBrokers {
			l.scope = broker.Title
		}
		if t.ConsumerGroup != "" {
			l.label += " (" + t.ConsumerGroup + ")"
		}

		// Masked names are equal, and so can be those of two aliases.
		key := [2]string{l.label, l.scope}
		if counts[key]++; counts[key] > 1 {
			l.label += fmt.Sprintf(" (%d)", counts[key])
		}
		return l
	})
}

func (t labelledTopic) subject() topology.Finding {
	return topology.Finding{Topic: t.label, Scope: t.scope, Related: t.ownNames}
}

func (t labelledTopic) pattern() string {
	needsNoRedeploy := t.Redeploy != nil && t.Redeploy.Order == orderNotNeeded
	blank := blankerOf(t.Name)
	return fmt.Sprint(t.Broker, needsNoRedeploy, each.Map(t.Resources, blank.resource))
}

// ownPattern is the pattern of a resource that belongs to no single topic.
func (r Resource) ownPattern() string {
	name := ""
	if len(r.Objects) > 0 {
		name = r.Objects[0].Name
	}
	return blankerOf(name).resource(r)
}

// pattern is unique if the object's line is short, or names a second object.
func (o ObjectChange) pattern() string {
	if o.Effect == "" && len(o.Settings) == 0 || o.Successor != "" {
		return fmt.Sprint(o)
	}

	o.Name = ""
	return fmt.Sprint(o)
}

// blanker removes a subject's name from texts. It is nil for a subject without a name.
type blanker struct{ name *regexp.Regexp }

func blankerOf(name string) blanker {
	if name == "" {
		return blanker{}
	}
	return blanker{regexp.MustCompile(`(^|[^\pL\pN])` + regexp.QuoteMeta(strings.ToValidUTF8(name, "")) + `($|[^\pL\pN])`)}
}

func (b blanker) text(text string) string {
	if b.name == nil {
		return text
	}
	return b.name.ReplaceAllString(text, "${1}\x00${2}")
}

// figure matches a value that may equal a name by chance: a number, a duration, or a list of those.
var figure = regexp.MustCompile(`^[-\d.,"\[\] dhms]*$`)

func (b blanker) change(c Change) Change {
	if !figure.MatchString(c.Old + c.New) {
		c.Old, c.New, c.Effect = b.text(c.Old), b.text(c.New), b.text(c.Effect)
	}
	return c
}

func (b blanker) resource(r Resource) string {
	drift := each.Map(r.Drift, func(d Drift) Drift {
		d.Name, d.Change = b.text(d.Name), b.change(d.Change)
		d.Effect = b.text(d.Effect)
		return d
	})
	objects := each.Map(r.Objects, func(o ObjectChange) ObjectChange {
		o.Name, o.Successor, o.Effect = b.text(o.Name), b.text(o.Successor), b.text(o.Effect)
		o.Settings = each.Map(o.Settings, b.change)
		return o
	})

	return fmt.Sprint(r.typeName, r.Action, r.MovedFrom != "", r.Imported, r.Deposed, r.SharedBy,
		each.Map(r.Edits, b.change), drift, objects, r.Notes, r.Failure)
}
