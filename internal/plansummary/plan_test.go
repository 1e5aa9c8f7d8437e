package plansummary_test

import (
	"encoding/json"
	"os"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/plansummary"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
)

// object is a JSON object.
type object = map[string]any

type change struct {
	Address  string `json:"address"`
	Previous string `json:"previous_address"`
	Mode     string `json:"mode"`
	Type     string `json:"type"`
	Deposed  string `json:"deposed"`
	Change   object `json:"change"`
}

// plan builds the JSON of a plan. Package planreview has the plans of the real Terraform.
type plan struct {
	t       testing.TB
	prefix  string
	changes []*change
	drifts  []change
	rest    object
}

// newPlan returns an empty plan for a state that a release wrote. Its methods take addresses such as "topic.payments".
func newPlan(t testing.TB, broker string) *plan {
	text, err := os.ReadFile("../suites/compat/testdata/95c36910/" + broker + "/state.json")
	testkit.Must(t, err)

	var state struct {
		Resources []struct {
			Type, Name string
			Instances  []struct{ Attributes object }
		}
	}
	testkit.Must(t, json.Unmarshal(text, &state))

	p := &plan{t: t, prefix: "redeliver_" + broker + "_", rest: object{"format_version": "1.2"}}
	for _, r := range state.Resources {
		values := r.Instances[0].Attributes
		for name, v := range values {
			if dynamic, ok := v.(object); ok && dynamic["value"] != nil { // only a state file has the type
				values[name] = dynamic["value"]
			}
		}

		p.changes = append(p.changes, &change{
			Address: r.Type + "." + r.Name, Mode: "managed", Type: r.Type,
			Change: object{"actions": []string{"no-op"}, "before": values, "after": values},
		})
	}
	return p
}

func (p *plan) at(address string) *change {
	for _, c := range p.changes {
		if c.Address == p.prefix+address {
			return c
		}
	}

	p.t.Fatalf("the state has no %s", address)
	return nil
}

func (p *plan) encode(v any) string {
	text, err := json.Marshal(v)
	testkit.Must(p.t, err)
	return string(text)
}

// replaced returns a copy of a value, with pairs of old and new texts replaced in its JSON.
func (p *plan) replaced(v any, pairs ...string) json.RawMessage {
	return json.RawMessage(strings.NewReplacer(pairs...).Replace(p.encode(v)))
}

func (p *plan) act(address string, actions ...string) {
	p.at(address).Change["actions"] = actions
	if len(actions) == 1 && (actions[0] == "delete" || actions[0] == "forget") {
		p.at(address).Change["after"] = nil
	}
}

func (p *plan) set(address, key, text string) { p.at(address).Change[key] = json.RawMessage(text) }

func (p *plan) edit(address string, pairs ...string) {
	c := p.at(address).Change
	c["after"] = p.replaced(c["after"], pairs...)
	p.act(address, "update")
}

// drift changes a resource on the broker. Without pairs, it deletes the resource.
func (p *plan) drift(address string, pairs ...string) {
	c := p.at(address)
	live := p.replaced(c.Change["before"], pairs...)
	p.act(address, "update")
	if len(pairs) == 0 {
		live = nil
		p.act(address, "create")
	}

	d := *c
	d.Change = object{"before": c.Change["before"], "after": live}
	p.drifts = append(p.drifts, d)
	c.Change["before"] = live
}

func (p *plan) json() []byte {
	p.rest["resource_changes"] = p.changes
	p.rest["resource_drift"] = p.drifts
	return []byte(p.encode(p.rest))
}

func (p *plan) summary() plansummary.Summary {
	summary, err := plansummary.Read(p.json())
	testkit.Must(p.t, err)
	return summary
}

// scenario is a plan with phrases that its text has, and phrases that no format has.
type scenario struct {
	broker      string
	build       func(p *plan)
	says, omits []string
}

func check(t *testing.T, scenarios map[string]scenario) {
	for name, s := range scenarios {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := newPlan(t, s.broker)
			s.build(p)
			summary := p.summary()

			for _, phrase := range s.says {
				if !strings.Contains(summary.Text(), phrase) {
					t.Errorf("expected %q in:\n%s", phrase, summary.Text())
				}
			}
			for _, phrase := range s.omits {
				if strings.Contains(summary.Text()+summary.Markdown()+p.encode(summary), phrase) {
					t.Errorf("did not expect %q in:\n%s", phrase, summary.Text())
				}
			}
		})
	}
}
