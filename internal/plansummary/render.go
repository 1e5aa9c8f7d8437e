package plansummary

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/brokers"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/findings"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/each"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/plural"
)

// maxComment is the size of a summary in Markdown. GitHub takes 65,536 characters, and a workflow may add some.
const maxComment = 60_000

// Text returns the summary for a terminal or a log.
func (s Summary) Text() string {
	blocks := slices.Concat(s.verdict(), plainText.findings(s), plainText.details(s), []string{s.footer()})
	return strings.Join(blocks, "\n")
}

// Markdown returns the summary for a comment on a pull request. It folds the details, and ends early if they do not
// fit.
func (s Summary) Markdown() string {
	findings, details := markdown.findings(s), markdown.details(s)
	shown := countFitting(slices.Concat(findings, details), maxComment)
	blocks := slices.Concat(s.verdict(), findings[:min(shown, len(findings))])

	if shown > len(findings) {
		start := fmt.Sprintf("<details><summary>%s</summary>\n", s.extent())
		blocks = slices.Concat(blocks, []string{start}, details[:shown-len(findings)], []string{"</details>\n"})
	}
	if omitted := len(findings) + len(details) - shown; omitted > 0 {
		blocks = append(blocks, fmt.Sprintf("This comment lacks %d of the summary's sections, including %d of those "+
			"with a loss or an action. Run the command with `--format text` to read them.\n",
			omitted, max(0, len(findings)-shown)))
	}
	return strings.Join(append(blocks, s.footer()), "\n")
}

// countFitting returns how many of the first blocks fit into a size.
func countFitting(blocks []string, size int) int {
	for i, block := range blocks {
		if size -= len(block) + 1; size < 0 {
			return i
		}
	}
	return len(blocks)
}

func (s Summary) verdict() []string {
	switch {
	case s.Errored:
		return []string{"The plan failed and cannot be applied. This summary lacks its errors and some changes.\n"}
	case len(s.Topics)+len(s.Others) > 0:
		return nil
	case len(s.Checks) > 0:
		return []string{"The plan changes no redeliver resource.\n"}
	}
	return []string{"The plan changes no redeliver resource, and shows no drift.\n"}
}

func (s Summary) extent() string {
	var parts []string
	if n := len(s.Topics); n > 0 {
		parts = append(parts, fmt.Sprintf("%d %s", n, plural.Of(n, "topic", "topics")))
	}
	if n := len(s.Others); n > 0 {
		parts = append(parts, fmt.Sprintf("%d %s", n, plural.Of(n, "other resource", "other resources")))
	}
	return "Details of " + strings.Join(parts, " and ")
}

func (s Summary) footer() string { return strings.Join(s.Notes, "\n") + "\n" }

func (m markup) printer(depth int) findings.Printer {
	return findings.Printer{Name: m.name, Prose: m.prose, Indent: strings.Repeat("  ", depth) + m.bullet, Width: m.width}
}

// findings returns a block for each cause of a loss or an action.
func (m markup) findings(s Summary) []string {
	p := m.printer(0)
	p.Heading = func(f topology.Finding) string { return m.heading + m.headline(f) + m.gap }
	return each.Map(findings.Fold(s.findings()), p.Group)
}

func (m markup) headline(f topology.Finding) string {
	label := "Action"
	switch {
	case f.Loss == topology.LossCertain:
		label = "Loss"
	case f.Loss == topology.LossPossible:
		label = "Possible loss"
	case f.Severity == topology.SeverityError:
		label = "Failure"
	}

	subject := strings.TrimSpace(f.Kind + " " + m.name(cmp.Or(f.Object, f.Topic)))
	if f.Object != "" && !strings.Contains(f.Object, f.Topic) {
		subject += " of topic " + m.name(f.Topic)
	}
	if f.Scope != "" {
		subject += " in " + m.name(f.Scope)
	}
	return label + ": " + subject
}

// details returns a block for each set of topics with the same changes, and for each set of such other resources.
func (m markup) details(s Summary) (blocks []string) {
	for _, alike := range findings.GroupBy(s.labelledTopics(), labelledTopic.pattern) {
		t := alike[0]
		list := strings.Join(each.Map(t.Resources, m.resource), "")
		if t.Redeploy != nil && t.Redeploy.Order == orderNotNeeded {
			list += m.item(0, m.prose(t.Redeploy.Advice))
		}

		others := m.printer(0).Others(each.Map(alike, labelledTopic.subject))
		blocks = append(blocks, m.heading+m.title(t.Topic)+"\n"+m.gap+list+others)
	}

	heading := m.heading + "Shared and other resources\n" + m.gap
	for _, alike := range findings.GroupBy(s.Others, Resource.ownPattern) {
		others := m.printer(1).Others(each.Map(alike, func(r Resource) topology.Finding {
			return topology.Finding{Object: r.Address}
		}))
		blocks = append(blocks, heading+m.resource(alike[0])+others)
		heading = ""
	}
	return blocks
}

func (m markup) item(depth int, text string) string {
	return strings.Repeat("  ", depth) + m.bullet + text + "\n"
}

func (m markup) title(t Topic) string {
	title := "Topic " + m.name(t.Name)
	if broker, err := brokers.All.Find(t.Broker); err == nil {
		title += " on " + broker.Title
	}
	if t.Location != "" {
		title += " in " + m.name(t.Location)
	}
	if t.ConsumerGroup != "" {
		title += ", consumer group " + m.name(t.ConsumerGroup)
	}
	return title
}

func (m markup) resource(r Resource) string {
	head := m.action(r)
	details := each.Map(r.Edits, m.change)

	switch {
	case len(r.Edits) > 0 && r.Action == actionCreate && len(r.Drift) == 0:
		values := each.Map(r.Edits, func(c Change) string { return m.name(c.Setting + " = " + c.New) })
		details = []string{"with " + strings.Join(values, ", ")}
	case len(r.Edits) == 1:
		head += ": " + details[0]
		details = nil
	}

	out := m.item(0, head)
	if len(r.SharedBy) > 0 {
		out += m.item(1, "shared by the topics "+strings.Join(each.Map(r.SharedBy, m.name), ", "))
	}
	for _, line := range slices.Concat(details, each.Map(r.Drift, m.drift)) {
		out += m.item(1, line)
	}
	for _, alike := range findings.GroupBy(r.Objects, ObjectChange.pattern) {
		out += m.item(1, m.objectChange(alike[0]))
		for _, setting := range alike[0].Settings {
			out += m.item(2, m.change(setting))
		}
		out += m.printer(2).Others(each.Map(alike, func(o ObjectChange) topology.Finding {
			return topology.Finding{Object: o.Name}
		}))
	}
	for _, note := range r.Notes {
		out += m.item(1, m.prose(note))
	}
	return out
}

func (m markup) action(r Resource) string {
	var verbs []string
	if r.Imported {
		verbs = append(verbs, "import")
	}
	if r.MovedFrom != "" {
		verbs = append(verbs, "move")
	}
	if r.Action != actionNone {
		verbs = append(verbs, m.prose(string(r.Action)))
	}
	if len(verbs) == 0 {
		verbs = append(verbs, "refresh")
	}

	text := strings.Join(verbs, " and ") + " " + m.name(r.Address)
	if r.MovedFrom != "" {
		text += " (was " + m.name(r.MovedFrom) + ")"
	}
	if r.Deposed {
		text += " (deposed by an earlier replacement)"
	}
	return text
}

func (m markup) change(c Change) string {
	return m.withEffect(m.name(c.Setting)+" "+m.value(c.Old)+" -> "+m.value(c.New), c.Effect, c.Loss)
}

func (m markup) value(text string) string {
	if text == "" {
		return "unset"
	}
	return m.name(text)
}

// withEffect leaves out a loss, because the summary starts with the losses.
func (m markup) withEffect(text, effect string, loss topology.Loss) string {
	if effect == "" || loss != "" {
		return text
	}
	return text + ". " + m.prose(effect)
}

func (m markup) objectChange(o ObjectChange) string {
	text := string(o.Action) + "s " + o.Kind + " " + m.name(o.Name)
	if o.Successor != "" {
		text += " with " + m.name(o.Successor)
	}
	return m.withEffect(text, o.Effect, o.Loss)
}

var driftLabels = map[Outcome]string{
	outcomeRepaired:   "repairs drift: ",
	outcomeKept:       "keeps drift: ",
	outcomeSuperseded: "supersedes drift: ",
	outcomeUnknown:    "drift, repair unknown: ",
}

func (m markup) drift(d Drift) string {
	label := driftLabels[d.Outcome]
	object := d.Kind + " " + m.name(d.Name)

	if d.Event != eventChanged {
		return label + m.withEffect(object+" was "+string(d.Event), d.Effect, d.Loss)
	}

	setting := m.name(d.Setting)
	if d.Kind != "" {
		setting += " of " + object
	}

	// Only a repair shows that the configuration still has the old value.
	old := m.value(d.Old) + " in the state"
	if d.Outcome == outcomeRepaired {
		old = m.value(d.Old) + " in the configuration"
	}
	return label + m.withEffect(setting+" is "+m.value(d.New)+" on the broker, "+old, d.Effect, d.Loss)
}
