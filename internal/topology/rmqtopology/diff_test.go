package rmqtopology

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

func TestDiffArguments(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		want, live topology.Arguments
		diffs      []string // key want live meaning
		explains   string   // a part of the first explanation
	}{
		"nothing":           {nil, nil, nil, ""},
		"nothing but empty": {topology.Arguments{}, nil, nil, ""},
		"equal": {
			topology.Arguments{ArgMessageTTL: int64(5000)},
			topology.Arguments{ArgMessageTTL: int64(5000)},
			nil, "",
		},
		"width": {
			topology.Arguments{ArgMessageTTL: int64(5000)},
			topology.Arguments{ArgMessageTTL: 5000.0},
			nil, "",
		},
		"width of JSON": {
			topology.Arguments{ArgMessageTTL: int64(5000)},
			topology.Arguments{ArgMessageTTL: json.Number("5000")},
			nil, "",
		},
		"text is no number": {
			topology.Arguments{ArgMessageTTL: int64(5000)},
			topology.Arguments{ArgMessageTTL: "5000"},
			[]string{`x-message-ttl 5000 "5000" changes_behaviour`},
			`after "5000" instead of 5s`,
		},
		"ttl": {
			topology.Arguments{ArgMessageTTL: int64(5000)},
			topology.Arguments{ArgMessageTTL: int64(90_000)},
			[]string{"x-message-ttl 5000 90000 changes_behaviour"},
			"messages after 1m30s instead of 5s",
		},
		"ttl added": {
			nil,
			topology.Arguments{ArgMessageTTL: int64(5000)},
			[]string{"x-message-ttl - 5000 changes_behaviour"},
			"deletes messages after 5s, unless",
		},
		"classic and none": {
			topology.Arguments{ArgQueueType: "classic"},
			nil,
			[]string{`x-queue-type "classic" - equal_in_effect`},
			"right type without the argument too",
		},
		"none and classic": {
			nil,
			topology.Arguments{ArgQueueType: "classic"},
			[]string{`x-queue-type - "classic" equal_in_effect`},
			"right type without the argument too",
		},
		"quorum and none": {
			topology.Arguments{ArgQueueType: "quorum"},
			nil,
			[]string{`x-queue-type "quorum" - changes_behaviour`},
			"This is a classic queue instead of a quorum queue",
		},
		"none and quorum": {
			nil,
			topology.Arguments{ArgQueueType: "quorum"},
			[]string{`x-queue-type - "quorum" changes_behaviour`},
			"This is a quorum queue instead of a classic queue",
		},
		"quorum and classic": {
			topology.Arguments{ArgQueueType: "quorum"},
			topology.Arguments{ArgQueueType: "classic"},
			[]string{`x-queue-type "quorum" "classic" changes_behaviour`},
			"This is a classic queue instead of a quorum queue",
		},
		"exchange": {
			topology.Arguments{ArgDeadLetterExchange: "orders-retry"},
			topology.Arguments{ArgDeadLetterExchange: ""},
			[]string{`x-dead-letter-exchange "orders-retry" "" changes_behaviour`},
			`go to the default exchange instead of exchange "orders-retry"`,
		},
		"no exchange": {
			topology.Arguments{ArgDeadLetterExchange: ""},
			nil,
			[]string{`x-dead-letter-exchange "" - changes_behaviour`},
			"are discarded instead of going to the default exchange",
		},
		"unknown": {
			nil,
			topology.Arguments{"x-new": true},
			[]string{"x-new - true unknown_argument"},
			"effect on messages is unknown",
		},
		"unknown but wanted": {
			topology.Arguments{"x-new": true},
			topology.Arguments{"x-new": "true"},
			[]string{`x-new true "true" changes_behaviour`},
			"effect on messages is unknown",
		},
		"unknown and missing": {
			topology.Arguments{"x-new": true},
			nil,
			[]string{"x-new true - changes_behaviour"},
			"effect on messages is unknown",
		},
		"null is not absent": {nil, topology.Arguments{"x-new": nil}, []string{"x-new - null unknown_argument"}, ""},
		"placement, not wanted": {
			nil,
			topology.Arguments{"x-queue-leader-locator": "balanced"},
			[]string{`x-queue-leader-locator - "balanced" equal_in_effect`},
			"Messages are not affected",
		},
		"placement, wanted": {
			topology.Arguments{"x-queue-leader-locator": "balanced"},
			nil,
			[]string{`x-queue-leader-locator "balanced" - changes_behaviour`},
			"",
		},
		"nested": {
			topology.Arguments{"x": map[string]any{"a": []any{int64(1)}, "b": true}},
			topology.Arguments{"x": map[string]any{"b": true, "a": []any{1.0}}},
			nil, "",
		},
		"nested and different": {
			topology.Arguments{"x": []any{int64(1), int64(2)}},
			topology.Arguments{"x": []any{int64(2), int64(1)}},
			[]string{"x [1,2] [2,1] changes_behaviour"},
			"",
		},
		"negative limit": {
			topology.Arguments{ArgDeliveryLimit: int64(50)},
			topology.Arguments{ArgDeliveryLimit: int64(-1)},
			[]string{"x-delivery-limit 50 -1 changes_behaviour"},
			"RabbitMQ 3 deletes it after a single delivery",
		},
		"placeholders in values": {topology.Arguments{"x-dead-letter-routing-key": "{live}"}, topology.Arguments{"x-dead-letter-routing-key": "{want}"}, []string{`x-dead-letter-routing-key "{live}" "{want}" changes_behaviour`}, `routed by "{want}" instead of "{live}"`},
		"sorted": {
			topology.Arguments{"x-b": int64(1), ArgOverflow: "reject-publish"},
			topology.Arguments{"x-a": int64(1), "x-c": int64(1)},
			[]string{`x-a - 1 unknown_argument`, `x-b 1 - changes_behaviour`, `x-c - 1 unknown_argument`, `x-overflow "reject-publish" - changes_behaviour`},
			"",
		},
		"ttl missing": {
			topology.Arguments{ArgMessageTTL: int64(5000)},
			nil,
			[]string{"x-message-ttl 5000 - changes_behaviour"},
			"instead of expiring after 5s",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			diffs := DiffArguments(tc.want, tc.live)
			if got := lines(diffs); !slices.Equal(got, tc.diffs) {
				t.Fatalf("differences %q, want %q", got, tc.diffs)
			}
			if len(diffs) > 0 && !strings.Contains(diffs[0].Explanation, tc.explains) {
				t.Errorf("explanation %q does not say %q", diffs[0].Explanation, tc.explains)
			}
		})
	}
}

// lines writes each difference as "key want live meaning".
func lines(diffs []topology.Difference) []string {
	var out []string
	for _, d := range diffs {
		dash := func(s string) string {
			if s == "" {
				return "-"
			}
			return s
		}
		out = append(out, fmt.Sprintf("%s %s %s %s", d.Key, dash(d.Want), dash(d.Live), d.Meaning))
	}
	return out
}

func TestDiffQueue(t *testing.T) {
	t.Parallel()
	quorum := Queue{Name: "orders", Type: Quorum, Arguments: topology.Arguments{ArgQueueType: "quorum", ArgDeliveryLimit: int64(50)}}
	classic := Queue{Name: "orders", Type: Classic, Arguments: topology.Arguments{ArgQueueType: "classic"}}
	live := func(kind topology.QueueType, args topology.Arguments) LiveQueue {
		return LiveQueue{Name: "orders", Type: kind, Durable: true, Arguments: args}
	}
	for name, tc := range map[string]struct {
		want  Queue
		live  LiveQueue
		diffs []string
	}{
		"equal":                        {quorum, live(Quorum, quorum.Arguments), nil},
		"equal, type unknown":          {quorum, live("", quorum.Arguments), nil},
		"type reported, not argued":    {quorum, live(Quorum, topology.Arguments{ArgDeliveryLimit: 50.0}), []string{`x-queue-type "quorum" - equal_in_effect`}},
		"classic without the argument": {classic, live(Classic, nil), []string{`x-queue-type "classic" - equal_in_effect`}},
		"classic, type unknown":        {classic, live("", nil), []string{`x-queue-type "classic" - equal_in_effect`}},
		"turned by the vhost":          {classic, live(Quorum, nil), []string{`x-queue-type "classic" "quorum" changes_behaviour`}},
		"turned, argument kept":        {classic, live(Quorum, topology.Arguments{ArgQueueType: "classic"}), []string{`x-queue-type "classic" "quorum" changes_behaviour`}},
		"of the wrong type":            {quorum, live(Classic, nil), []string{"x-delivery-limit 50 - changes_behaviour", `x-queue-type "quorum" "classic" changes_behaviour`}},
		"ignored by classic": {
			classic, live(Classic, topology.Arguments{ArgQueueType: "classic", ArgDeliveryLimit: 3.0, ArgDeadLetterStrategy: "at-most-once", ArgMaxLength: 5.0}),
			[]string{`x-dead-letter-strategy - "at-most-once" equal_in_effect`, "x-delivery-limit - 3 equal_in_effect", "x-max-length - 5 changes_behaviour"},
		},
		"not ignored by quorum": {
			classic, live(Quorum, topology.Arguments{ArgQueueType: "quorum", ArgDeliveryLimit: 3.0}),
			[]string{"x-delivery-limit - 3 changes_behaviour", `x-queue-type "classic" "quorum" changes_behaviour`},
		},
		"transient": {
			quorum,
			LiveQueue{Name: "orders", Type: Quorum, AutoDelete: true, Exclusive: true, Arguments: quorum.Arguments},
			[]string{"auto_delete false true changes_behaviour", "durable true false changes_behaviour", "exclusive false true changes_behaviour"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			diffs := DiffQueue(tc.want, tc.live)
			if got := lines(diffs); !slices.Equal(got, tc.diffs) {
				t.Errorf("differences %q, want %q", got, tc.diffs)
			}
			for _, d := range diffs {
				if d.Explanation == "" || strings.Contains(d.String(), "{") {
					t.Errorf("explanation %q", d)
				}
			}
		})
	}
}

// What is built and read back from the management API, which has one kind of number, does not differ.
func TestDiffQueueOfWhatWasBuilt(t *testing.T) {
	t.Parallel()
	for _, c := range topology.Conventions() {
		for _, tc := range contractCases(c) {
			objects, err := tc.Spec.spec(c).Build()
			if err != nil {
				t.Fatal(err)
			}
			for _, q := range objects.Queues {
				var raw map[string]any
				if err := json.Unmarshal([]byte(topology.CanonicalJSON(q.Arguments)), &raw); err != nil {
					t.Fatal(err)
				}
				live, err := topology.NormaliseArguments(raw)
				if err != nil {
					t.Fatal(err)
				}
				if diffs := DiffQueue(q, LiveQueue{Name: q.Name, Type: q.Type, Durable: true, Arguments: live}); len(diffs) > 0 {
					t.Errorf("%s, %s: queue %q differs from itself: %v", c, tc.Name, q.Name, diffs)
				}
			}
		}
	}
}

func TestBreaking(t *testing.T) {
	t.Parallel()
	diffs := DiffArguments(topology.Arguments{ArgQueueType: "classic", ArgMessageTTL: int64(1)}, topology.Arguments{"x-new": int64(1)})
	for _, tc := range []struct {
		ignored []string
		want    bool
	}{
		{nil, true},
		{[]string{ArgMessageTTL}, true},
		{[]string{"x-new"}, true},
		{[]string{"x-new", ArgMessageTTL}, false},
	} {
		if got := topology.Breaking(diffs, tc.ignored...); got != tc.want {
			t.Errorf("topology.Breaking(%q) = %v", tc.ignored, got)
		}
	}
	if topology.Breaking(nil) || topology.Breaking(DiffArguments(topology.Arguments{ArgQueueType: "classic"}, nil)) {
		t.Error("equal in effect is breaking")
	}
}

// Every argument the package knows explains itself, whichever side has it.
func TestEveryEffectExplains(t *testing.T) {
	t.Parallel()
	seen := map[string]string{}
	for key := range knownSettings {
		for _, d := range []topology.Difference{
			{Key: key, Want: "1000", Live: "2000"}, {Key: key, Want: "1000"}, {Key: key, Live: "2000"},
		} {
			if (key == KeyDurable || key == KeyAutoDelete || key == KeyExclusive) && (d.Want == "" || d.Live == "") {
				continue // properties are never absent
			}
			text := situation{}.explain(d).Explanation
			if text == "" || strings.ContainsAny(text, "{}%[|") || !strings.HasSuffix(text, ".") {
				t.Errorf("%s: explanation %q", d.Key, text)
			}
			for _, value := range []string{d.Want, d.Live} {
				if value != "" && strings.Contains(text, "instead") && key != ArgOverflow && d.Want != "" && d.Live != "" &&
					!strings.Contains(text, show(key, value)) {
					t.Errorf("%s: explanation %q does not name %s", d.Key, text, value)
				}
			}
			seen[text] = key
		}
	}
	for _, key := range []string{
		ArgQueueType, ArgMessageTTL, ArgDeadLetterExchange, ArgDeadLetterKey, ArgDeadLetterStrategy, ArgOverflow, ArgDeliveryLimit, ArgMaxPriority,
		ArgConsumerTimeout, ArgMaxLength, ArgMaxLengthBytes, ArgExpires, ArgSingleActiveConsumer, ArgDelayedRetryType, ArgDelayedRetryMin, ArgDelayedRetryMax,
	} {
		if !knownSettings[key].effect.isKnown() {
			t.Errorf("%s explains nothing", key)
		}
	}
}

func show(key, value string) string {
	if f := knownSettings[key].effect.format; f != nil {
		return f(value)
	}
	return value
}

func TestDifferenceString(t *testing.T) {
	t.Parallel()
	got := DiffArguments(topology.Arguments{ArgMessageTTL: int64(5000)}, nil)[0].String()
	if !strings.HasSuffix(got, "after 5s. x-message-ttl is not set on the broker, and 5000 in the configuration.") {
		t.Errorf("String() = %q", got)
	}
}

func TestDiffBindings(t *testing.T) {
	t.Parallel()
	bind := func(source, queue, key string, args topology.Arguments) Binding {
		return Binding{Source: source, Destination: queue, DestinationType: BindingToQueue, RoutingKey: key, Arguments: args}
	}
	for name, tc := range map[string]struct{ want, live, missing, unexpected []Binding }{
		"nothing":          {},
		"equal":            {want: []Binding{bind("e", "q", "k", nil)}, live: []Binding{bind("e", "q", "k", topology.Arguments{})}},
		"type left out":    {want: []Binding{{Source: "e", Destination: "q", RoutingKey: "k"}}, live: []Binding{bind("e", "q", "k", nil)}},
		"width of numbers": {want: []Binding{bind("e", "q", "", topology.Arguments{"n": int64(5)})}, live: []Binding{bind("e", "q", "", topology.Arguments{"n": 5.0})}},
		"text and number": {
			want: []Binding{bind("e", "q", "", topology.Arguments{"n": int64(5)})}, live: []Binding{bind("e", "q", "", topology.Arguments{"n": "5"})},
			missing: []Binding{bind("e", "q", "", topology.Arguments{"n": int64(5)})}, unexpected: []Binding{bind("e", "q", "", topology.Arguments{"n": "5"})},
		},
		"default exchange":  {live: []Binding{bind("", "q", "q", nil)}},
		"repeated":          {want: []Binding{bind("e", "q", "k", nil), bind("e", "q", "k", nil)}, missing: []Binding{bind("e", "q", "k", nil)}},
		"another type":      {want: []Binding{bind("e", "q", "k", nil)}, live: []Binding{{Source: "e", Destination: "q", DestinationType: BindingToExchange, RoutingKey: "k"}}, missing: []Binding{bind("e", "q", "k", nil)}, unexpected: []Binding{{Source: "e", Destination: "q", DestinationType: BindingToExchange, RoutingKey: "k"}}},
		"order of each":     {want: []Binding{bind("b", "q", "", nil), bind("a", "q", "", nil), bind("c", "q", "", nil)}, live: []Binding{bind("y", "q", "", nil), bind("a", "q", "", nil), bind("x", "q", "", nil)}, missing: []Binding{bind("b", "q", "", nil), bind("c", "q", "", nil)}, unexpected: []Binding{bind("y", "q", "", nil), bind("x", "q", "", nil)}},
		"fields do not run": {want: []Binding{bind("a", "bc", "", nil)}, live: []Binding{bind("ab", "c", "", nil)}, missing: []Binding{bind("a", "bc", "", nil)}, unexpected: []Binding{bind("ab", "c", "", nil)}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			missing, unexpected := DiffBindings(tc.want, tc.live)
			if !reflect.DeepEqual(missing, tc.missing) || !reflect.DeepEqual(unexpected, tc.unexpected) {
				t.Errorf("missing %+v, unexpected %+v; want %+v and %+v", missing, unexpected, tc.missing, tc.unexpected)
			}
		})
	}
	if got := bind("e", "q", "k", topology.Arguments{"b": "x", "a": int64(1)}).Key(); got != `["e","queue","q","k",{"a":"1","b":"\"x\""}]` {
		t.Errorf("Key() = %s", got)
	}
}
