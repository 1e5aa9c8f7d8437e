package journal

import (
	"reflect"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// sampleSteps has a step of each kind.
func sampleSteps() []rmqplan.Step {
	hold := rmqtopology.Queue{Name: "wait", Role: topology.RoleHold, Arguments: topology.Arguments{
		"x-queue-type": "quorum", "x-message-ttl": int64(86_400_000), "x-max-length-bytes": int64(1<<53 + 1),
	}}
	return []rmqplan.Step{
		{Kind: rmqplan.NewQueue, From: "orders", To: "sales"},
		{Kind: rmqplan.NewExchange, From: "shop", To: "store"},
		{Kind: rmqplan.Rename, From: strings.Repeat("ü", 127), To: `<a "b">`},
		rmqplan.QueueStep("wait", hold, rmqplan.Options{Ignore: []string{"x-overflow"}}),
		rmqplan.QueueStep("old", hold, rmqplan.Options{Discard: true}),
		{Kind: rmqplan.Unbind, Exchanges: []string{"orders-retry"}, Binding: &rmqtopology.Binding{
			Source: "shop", Destination: "amq.headers", DestinationType: rmqtopology.BindingToExchange,
			Arguments: topology.Arguments{"n": int64(5), "list": []any{"a", true}},
		}},
	}
}

func TestRecordIsParsedToItsStep(t *testing.T) {
	t.Parallel()
	for _, want := range sampleSteps() {
		name, arguments := record(want)
		if len(name) > 255 || strings.HasPrefix(name, "amq.") || !strings.HasSuffix(name, topology.MigratingSuffix) {
			t.Errorf("%q is no valid name for a record", name)
		}
		if got, ok := parseRecord(name, arguments); !ok || !reflect.DeepEqual(got, want) {
			t.Errorf("parsed %+v, %t, want %+v", got, ok, want)
		}
	}
}

func TestOtherExchangesAreNoRecords(t *testing.T) {
	t.Parallel()
	const rename = `{"kind":"rename","from":"shop","to":"store"}`
	for name, test := range map[string]struct{ object, text string }{
		"no step":                    {"shop", ""},
		"no JSON":                    {"shop", "{"},
		"an unknown kind":            {"shop", `{"kind":"split","from":"shop","to":"store"}`},
		"an unknown field":           {"shop", `{"kind":"rename","from":"shop","to":"store","later":true}`},
		"no target":                  {"shop", `{"kind":"rename","from":"shop"}`},
		"no binding":                 {"shop", `{"kind":"unbind"}`},
		"the name of another object": {"other", rename},
	} {
		if s, ok := parseRecord(rmqtopology.StepRecord(test.object, test.text)); ok {
			t.Errorf("%s: parsed %+v", name, s)
		}
	}
	name, arguments := rmqtopology.StepRecord("shop", rename)
	if _, ok := parseRecord(name, arguments); !ok {
		t.Errorf("the stored form %s is no longer parsed", rename)
	}
	if s, ok := parseRecord(name, nil); ok {
		t.Errorf("no arguments: parsed %+v", s)
	}
}

// FuzzParseRecord checks that an accepted step can be used, and is saved under the name that it was read from.
func FuzzParseRecord(f *testing.F) {
	for _, s := range sampleSteps() {
		_, arguments := record(s)
		f.Add(s.Name(), rmqtopology.RecordedStep(arguments))
	}
	f.Add("shop", `{"kind":"unbind","binding":null}`)
	f.Fuzz(func(t *testing.T, object, text string) {
		name, arguments := rmqtopology.StepRecord(object, text)
		s, ok := parseRecord(name, arguments)
		if !ok {
			return
		}
		if s.Object() == "" || stepKey(s) == "" || len(s.Names()) < 2 || s.Queue().Name != s.To {
			t.Errorf("the step %+v is incomplete", s)
		}
		if again, ok := parseRecord(record(s)); !ok || RecordName(again) != name {
			t.Errorf("the step %+v is parsed again as %+v, %t", s, again, ok)
		}
	})
}
