package rmqplan

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// edit changes a resource or its facts.
type edit func(*Resource, *Facts)

// planned returns a new resource of the topic "t", and the facts of an empty broker.
func planned(t *testing.T, role topology.Role, convention topology.Convention) (Resource, Facts) {
	t.Helper()
	spec := rmqtopology.Spec{
		Identity: rmqtopology.Identity{Topic: "t", Convention: convention},
		Retry:    topology.RetryPolicy{MaxRetries: 1, Delays: []time.Duration{time.Minute}},
	}
	spec.DeadLetterQueue = spec.DeadLetterQueueName()
	r, build := Resource{VHost: "/", Convention: convention}, spec.BuildDeadLetterQueue
	switch role {
	case topology.RoleWork:
		r.Spec, build = &spec, spec.BuildWorkQueue
	case topology.RoleHold:
		spec.HoldDelays = spec.Retry.Delays
		build = spec.BuildLadder
	}
	var err error
	if r.Objects, err = build(); err != nil {
		t.Fatal(err)
	}
	return r, Facts{
		Version:  Fact[string]{"4.3.0", true},
		Queues:   Fact[map[string]LiveQueue]{map[string]LiveQueue{}, true},
		Policies: Fact[[]rmqtopology.Policy]{Known: true},
		VHost:    Fact[VHost]{VHost{Nodes: 1}, true},
	}
}

func onBroker(r *Resource, f *Facts) {
	q := r.Objects.Queues[0]
	f.Queues.Value[q.Name] = LiveQueue{Arguments: q.Arguments.Canonical(), Members: []string{"a"}}
}

func inState(r *Resource, f *Facts) {
	onBroker(r, f)
	q := r.Objects.Queues[0]
	r.Exists, r.StateArguments = true, map[string]map[string]string{q.Name: q.Arguments.Canonical()}
}

func adopted(r *Resource, _ *Facts)   { r.Adopt = true }
func refreshed(_ *Resource, f *Facts) { f.Refreshed = true }

func acknowledged(warning string) edit {
	return func(r *Resource, _ *Facts) { r.Acknowledged = []string{warning} }
}

func argument(key string, value int64) edit {
	return func(r *Resource, _ *Facts) {
		r.Objects.Queues[0].Arguments[key], r.Extra = value, topology.Arguments{key: value}
	}
}

func policy(key string, value int64) edit {
	return func(_ *Resource, f *Facts) {
		f.Policies.Value = append(f.Policies.Value,
			rmqtopology.Policy{Name: "p", Pattern: "^t", ApplyTo: "queues", Definition: topology.Arguments{key: value}})
	}
}

// Each rule has a case that it reports, and then one more edit that makes the case pass.
func TestResourceRules(t *testing.T) {
	t.Parallel()
	const work, hold, dead = topology.RoleWork, topology.RoleHold, topology.RoleDeadLetter
	nodes := func(n int) edit { return func(_ *Resource, f *Facts) { f.ClusterSize = n } }
	version := func(v string) edit { return func(_ *Resource, f *Facts) { f.Version.Value = v } }
	trial := func(text string) edit { return func(_ *Resource, f *Facts) { f.Trial.Refusal = text } }
	names := func(n ...string) edit { return func(_ *Resource, f *Facts) { f.NodeNames = n } }
	exchange := func(suffix string) edit {
		return func(r *Resource, f *Facts) {
			name := r.Objects.Exchanges[0].Name
			f.Exchanges = map[string]string{name: name + suffix}
		}
	}
	consumers := func(tags ...string) edit {
		return func(_ *Resource, f *Facts) { f.HoldConsumers = map[string][]string{"t-hold-60s": tags} }
	}
	limit := func(most int) edit {
		return func(r *Resource, f *Facts) {
			f.QueueLimit = Fact[QueueLimit]{QueueLimit{Max: most, Live: 5, Demand: new(QueueDemand).Add(*r, *f)}, true}
		}
	}
	types := func(kind topology.QueueType) edit {
		return func(_ *Resource, f *Facts) { f.VHost.Value.DefaultQueueType, f.DeadLetterType = kind, kind }
	}
	ignoreAll := func(r *Resource, _ *Facts) { r.Ignore = slices.Collect(maps.Keys(r.Objects.Queues[0].Arguments)) }
	managed := func(_ *Resource, f *Facts) { f.IsManaged = func(name string) bool { return name == "p" } }
	viaPolicy := func(r *Resource, _ *Facts) { r.Objects.Queues[0] = r.Objects.Queues[0].ViaPolicy() }
	priority := func(n int) edit { return func(_ *Resource, f *Facts) { f.Policies.Value[0].Priority = n } }
	pattern := func(p string) edit { return func(_ *Resource, f *Facts) { f.Policies.Value[0].Pattern = p } }
	renamed := func(r *Resource, _ *Facts) { r.Objects.Queues[0].Name += "2" }
	outranks := func(r *Resource, f *Facts) { f.Policies.Value = append(f.Policies.Value, *r.Objects.Queues[0].Policy) }
	needNoFacts := []string{WarningLibraryArguments, WarningMessagesDropped}
	for _, test := range []struct {
		want       string
		role       topology.Role
		convention topology.Convention
		edits      []edit
		passes     edit
	}{
		{
			"Error[extra_arguments]: The broker does not support|3.12", work, "",
			[]edit{argument("x-consumer-timeout", 7200000), version("3.10.8")},
			version("3.12.0"),
		},
		{
			"Error[extra_arguments]: The broker does not support|3.12", work, "",
			[]edit{argument("x-consumer-timeout", 7200000), version("3.10.8"), inState},
			func(r *Resource, _ *Facts) { r.Objects.Queues[0].Custom = true },
		},
		{
			"Error[extra_arguments]: The cluster is too small|has 2 nodes", work, "",
			[]edit{argument("x-quorum-initial-group-size", 3), nodes(2)},
			nodes(3),
		},
		{
			"Error[extra_arguments]: RabbitMQ refuses an argument|too low", work, "",
			[]edit{argument("x-max-length", -1), trial("too low")},
			trial(""),
		},
		{
			`Warning: Queue "t" already exists|match the configuration|Apply refuses`, work, "",
			[]edit{onBroker},
			func(r *Resource, _ *Facts) { r.IsReplacementCreate = true },
		},
		{
			`Error: Queue "t" already exists`, work, "",
			[]edit{onBroker, refreshed},
			func(_ *Resource, f *Facts) { f.Queues.Value["t"] = LiveQueue{InState: true} },
		},
		{
			`Error: Queue "t" exists and cannot be adopted|and 5 in the configuration`, work, "",
			[]edit{onBroker, refreshed, adopted, argument("x-max-length", 5)},
			inState,
		},
		{`Warning: Queue "t" exists and is adopted`, work, "", []edit{onBroker, adopted}, inState},
		{"Error: An exchange has the wrong type|(fanout)", hold, "", []edit{exchange(" (fanout)")}, exchange("")},
		{`Warning: Hold queue "t-hold-60s" has consumers|1 consumer: c`, hold, "", []edit{consumers("c")}, consumers()},
		{
			"Error[settings_via]: Another policy matches|would override", work, "",
			[]edit{viaPolicy, policy("max-length", 5), managed},
			func(r *Resource, _ *Facts) { r.Merge = true },
		},
		{
			"Error[settings_via]: Another policy matches|the other policy would override", work, "",
			[]edit{viaPolicy, policy("max-length", 5), managed, outranks, priority(math.MaxInt32), acknowledged(WarningPolicy)},
			priority(0),
		},
		{
			"Error[settings_via]: Another policy matches|cannot be evaluated and may match", work, "",
			[]edit{viaPolicy, policy("max-length", 5), managed, pattern(`^(?R)?x`)},
			pattern("^x"),
		},
		{
			"Warning[settings_via]: Another policy is overridden", work, "",
			[]edit{viaPolicy, policy("max-length", 5), outranks},
			acknowledged(WarningPolicy),
		},
		{"Warning: A policy contradicts|sets max-length", work, "", []edit{policy("max-length", 5)}, managed},
		{
			"Warning: A policy contradicts|wait 1s instead of 1m", hold, "",
			[]edit{policy("message-ttl", 1000), managed},
			acknowledged(WarningPolicy),
		},
		{
			"Warning: A policy contradicts|size is 1", work, "",
			[]edit{policy("target-group-size", 3), managed},
			func(_ *Resource, f *Facts) { f.VHost.Value.Nodes = 3 },
		},
		{
			"Error[retry]: A policy shortens the consumer timeout|only 45s", work, "",
			[]edit{policy("consumer-timeout", 60000), acknowledged(WarningPolicy)},
			func(_ *Resource, f *Facts) { f.Policies.Value[0].Definition["consumer-timeout"] = int64(600000) },
		},
		{
			"Warning: The queue drops messages at its delivery limit|limit of 3", dead, "",
			[]edit{argument("x-delivery-limit", 3)},
			acknowledged(WarningDeliveryLimit),
		},
		{
			"Warning: The queue drops messages at its delivery limit|limit of 3", dead, "",
			[]edit{argument("x-delivery-limit", 3), inState, func(r *Resource, _ *Facts) {
				r.Ignore = []string{"x-delivery-limit"}
				delete(r.Objects.Queues[0].Arguments, "x-delivery-limit")
			}},
			func(_ *Resource, f *Facts) { f.Queues.Value["t-dlq"].Arguments["x-delivery-limit"] = "-1" },
		},
		{`Error: Vhost "/" has too many|needs 7`, work, "", []edit{inState, renamed, limit(6)}, limit(7)},
		{`Error: Vhost "/" has too many queues|needs 6`, work, "", []edit{limit(5)}, limit(6)},
		{`Error: Vhost "/" has too many|needs 7`, work, "", []edit{inState, argument("x-max-length", 5), limit(6)}, inState},
		{"Warning: A quorum queue has one replica", work, "", []edit{inState, names("a", "b")}, names("a")},
		{"Warning: A quorum queue has one replica", work, "", []edit{inState, names("a", "b")}, argument("x-max-length", 5)},
		{"Warning: The vhost's default queue type", dead, topology.Shove, []edit{types("quorum")}, types("classic")},
		{
			"Warning[dead_letter_queue]: The convention's library declares another queue type", work, topology.RabbitKit,
			[]edit{types("classic"), ignoreAll},
			types("quorum"),
		},
		{
			"Warning: The convention's library declares other arguments|has x-max-length", hold, topology.Shove,
			[]edit{argument("x-max-length", 5)},
			acknowledged(WarningLibraryArguments),
		},
	} {
		r, f := planned(t, test.role, test.convention)
		check := func() Findings {
			e, facts := Edit{Resource: r, IsKnown: true}, EditFacts{Facts: f}
			return append(e.Judge(facts), e.JudgeOpen(facts)...).Unacknowledged(r.Acknowledged)
		}
		for _, e := range test.edits {
			e(&r, &f)
		}
		expect(t, "reported", check(), test.want)
		expect(t, "without facts: "+test.want, r.Check(Facts{}).Unacknowledged(needNoFacts), "")
		test.passes(&r, &f)
		expect(t, "beside "+test.want, check(), "")
	}
}

func TestAnUnchangedResourceNeedsOnlyItsRoutes(t *testing.T) {
	t.Parallel()
	r, f := planned(t, topology.RoleWork, "")
	if n := r.Needs(f); !n.QueueLimit || n.Trial != nil {
		t.Errorf("a new queue needs %+v", n)
	}
	inState(&r, &f)
	r.StateExchanges = ExchangeNames(r.Objects.Exchanges)
	if got, want := fmt.Sprint(r.Needs(f)), fmt.Sprint(Needs{NodeNames: true}); got != want || !r.needsRoutes(f) {
		t.Errorf("an unchanged queue with one replica needs %s, want %s", got, want)
	}
	argument("x-max-length", 5)(&r, &f)
	if n := r.Needs(f); !n.QueueLimit || n.Trial == nil || !n.Trial.Replaces {
		t.Errorf("a changed queue needs %+v", n)
	}
}

func TestTiers(t *testing.T) {
	t.Parallel()
	for retries, want := range []string{"", "", `Warning[hold_queues]: The convention's library uses more|"t.retry.2"`} {
		spec := rmqtopology.Spec{
			Identity:   rmqtopology.Identity{Topic: "t", Convention: topology.RabbitKit},
			HoldDelays: []time.Duration{time.Second}, Retry: topology.RetryPolicy{MaxRetries: retries},
		}
		expect(t, "tiers", checkTiers(spec), want)
	}
}
