package provider_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/drift"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/judge"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

// The resources of the modules, by their types without the broker's prefix.
const (
	topicKind  = "topic"
	deadKind   = "dead_letter_queue"
	parkedKind = "parked_queue"
	ladderKind = "hold_ladder"
)

// warningsModule is a module under a mock provider, which still validates each resource.
type warningsModule struct {
	cli    *tftest.CLI
	broker string
	// accepts has the rules that each resource lists for its acknowledge_warnings.
	accepts map[string][]string
	runs    []string
}

func newWarningsModule(t *testing.T, broker string, kinds ...string) *warningsModule {
	testtier.Slow(t)
	t.Parallel()
	m := &warningsModule{cli: tftest.NewCLI(t, ""), broker: broker, accepts: map[string][]string{}}
	m.cli.Setenv()
	testkit.Must(t, os.Remove(filepath.Join(m.cli.Dir, "main.tf")))
	m.cli.Copy(filepath.Join(modulesDir, broker+"-topic"), ".")

	type attribute struct{ Description string }
	var schemas struct {
		Providers map[string]struct {
			Resources map[string]struct {
				Block struct{ Attributes map[string]attribute }
			} `json:"resource_schemas"`
		} `json:"provider_schemas"`
	}
	testkit.Must(t, json.Unmarshal([]byte(m.cli.Must("providers", "schema", "-json")), &schemas))

	// The description and the validator come from one list.
	for _, provider := range schemas.Providers {
		for _, kind := range kinds {
			text := provider.Resources[m.typeOf(kind)].Block.Attributes["acknowledge_warnings"].Description
			for _, match := range regexp.MustCompile("`([^`]+)`").FindAllStringSubmatch(text, -1) {
				m.accepts[kind] = append(m.accepts[kind], match[1])
			}
		}
	}
	if len(m.accepts) != len(kinds) {
		t.Fatalf("found only the warnings %v", m.accepts)
	}
	return m
}

func (m *warningsModule) typeOf(kind string) string { return "redeliver_" + m.broker + "_" + kind }

// receivers returns the resources that accept each rule. It fails for a hazard that no resource accepts.
func (m *warningsModule) receivers(t *testing.T, driftRules []drift.Rule) map[string][]string {
	byRule := map[string][]string{}
	for kind, rules := range m.accepts {
		for _, rule := range rules {
			byRule[rule] = append(byRule[rule], kind)
		}
	}

	for _, rule := range driftRules {
		if rule.Name != "" && byRule[rule.Name] == nil {
			t.Errorf("no resource of the module accepts the hazard %s", rule.Name)
		}
	}
	return byRule
}

// expect adds a plan in which each name must reach exactly its resources. A resource without names must get null,
// because an empty set would be a diff.
func (m *warningsModule) expect(receivers map[string][]string, inputs string) {
	list := func(names []string) string {
		if len(names) == 0 {
			return "null"
		}
		return `toset(["` + strings.Join(names, `", "`) + `"])`
	}

	names := slices.Sorted(maps.Keys(receivers))
	run := fmt.Sprintf("run \"r%d\" {\ncommand = plan\nvariables {\nname = \"orders\"\nparked_queue = true\n"+
		"acknowledge_warnings = %s\n%s\n}\n", len(m.runs), list(names), inputs)

	for kind := range m.accepts {
		want := slices.DeleteFunc(slices.Clone(names), func(name string) bool {
			return !slices.Contains(receivers[name], kind)
		})

		got := fmt.Sprintf("one(%s.this[*].acknowledge_warnings)", m.typeOf(kind))
		run += fmt.Sprintf("assert {\ncondition = %s == %s\nerror_message = \"%s got ${jsonencode(%[1]s)}\"\n}\n",
			got, list(want), kind)
	}
	m.runs = append(m.runs, run+"}\n")
}

func (m *warningsModule) run(t *testing.T) {
	const file = "warnings.tftest.hcl"
	m.cli.Write(file, "mock_provider \"redeliver\" {}\n"+strings.Join(m.runs, ""))
	tftest.Expect(t, m.cli.Must("test", "-no-color", "-filter="+file), fmt.Sprintf("Success! %d passed", len(m.runs)))
}

// withSuffix returns the longer names that warnings advise.
func withSuffix(receivers map[string][]string, suffix string) map[string][]string {
	longer := map[string][]string{}
	for rule, kinds := range receivers {
		longer[rule+suffix] = kinds
	}
	return longer
}

func TestRabbitMQModulePassesOnEveryWarningName(t *testing.T) {
	m := newWarningsModule(t, "rabbitmq", topicKind, deadKind, parkedKind, ladderKind)
	const ladder = `retry = { strategy = "republish" }`

	// Only other conventions than the module's have these warnings.
	receivers := m.receivers(t, judge.DriftRules())
	receivers["default_queue_type"] = []string{topicKind}
	receivers["library_arguments"] = []string{topicKind}

	// Without a queue's name, this confirms only that the work queue is unused.
	delete(receivers, "unused_queue_name")
	m.expect(map[string][]string{
		"unused_queue_name":     {topicKind},
		"unused_queue_name:old": {topicKind, deadKind, parkedKind, ladderKind},
	}, ladder)

	m.expect(nil, ladder)
	m.expect(receivers, ladder)

	// The cause of this rule is a queue, so only that queue's resource needs the name.
	delete(receivers, judge.RuleOneReplica)
	m.expect(map[string][]string{"one_replica:orders": {topicKind}, "one_replica:other-dlq": {topicKind}}, ladder)
	m.expect(map[string][]string{
		"one_replica:orders-dlq":     {topicKind, deadKind},
		"one_replica:orders-parked":  {topicKind, parkedKind},
		"one_replica:orders-hold-5s": {topicKind, ladderKind},
	}, ladder)

	m.expect(withSuffix(receivers, ":host"), ladder)
	m.expect(withSuffix(receivers, ":host:max-length=10000"), ladder)
	m.run(t)
}

func TestSQSModulePassesOnEveryWarningName(t *testing.T) {
	m := newWarningsModule(t, "sqs", topicKind, deadKind, parkedKind)
	receivers := m.receivers(t, sqstopology.DriftRules())

	m.expect(nil, "")
	m.expect(map[string][]string{sqstopology.WarnFIFORedrive: {topicKind}}, "")
	m.expect(receivers, "")
	m.expect(withSuffix(receivers, ":SendMessage/everyone"), "")

	// The dead-letter queue's own list replaces the module's.
	m.expect(map[string][]string{
		sqstopology.HazardPolicyDenies:     {topicKind, parkedKind},
		string(sqstopology.RuleManagedKey): {topicKind, parkedKind, deadKind},
	}, fmt.Sprintf("dead_letter = { acknowledge_warnings = [%q] }", sqstopology.RuleManagedKey))
	m.run(t)
}
