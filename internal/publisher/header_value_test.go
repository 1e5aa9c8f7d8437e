package publisher_test

import (
	"errors"
	"math"
	"net/netip"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/redelivertest"
)

func TestOrdinaryHeaderValues(t *testing.T) {
	t.Parallel()
	type (
		name  string
		names []name
		raw   []byte
		list  = []any
		table = map[string]any
	)
	at := time.Unix(7, 0).UTC()
	// text and sqs are nil if they equal the value before them.
	cases := []struct{ value, rabbitMQ, text, sqs any }{
		{[]string{"a", "b"}, list{"a", "b"}, nil, `["a","b"]`},
		{names{"a"}, list{"a"}, nil, `["a"]`},
		{[2]int{1, 2}, list{int64(1), int64(2)}, nil, `[1,2]`},
		{list{1, []bool{true}}, list{1, list{true}}, list{1, `[true]`}, `[1,[true]]`},
		{map[name]string{"k": "v"}, table{"k": "v"}, `{"k":"v"}`, nil},
		{map[string][]*int{"k": {new(1), nil}}, table{"k": list{int64(1), nil}}, `{"k":[1,null]}`, nil},
		{name("a"), "a", nil, nil},
		{raw("a"), []byte("a"), nil, nil},
		{[1]byte{'a'}, []byte("a"), nil, nil},
		{time.Second, int64(time.Second), nil, nil},
		{uint64(7), int64(7), nil, nil},
		{uint64(math.MaxUint64), uint64(math.MaxUint64), nil, nil},
		{int8(7), int8(7), nil, nil},
		{&at, at, nil, nil},
		{netip.IPv6Loopback(), "::1", nil, nil},
		{redeliver.Attribute{Type: "Number", Text: "1.50"}, redeliver.Attribute{Type: "Number", Text: "1.50"}, nil, nil},
	}
	for _, broker := range []string{"rabbitmq", "nats", "redis", "kafka", "sqs"} {
		synctest.Test(t, func(t *testing.T) {
			p, s := setup(t, redelivertest.Topic{Broker: broker}, redeliver.PublisherConfig{}, confirm)
			for i, c := range cases {
				want := c.rabbitMQ
				if broker != "rabbitmq" && c.text != nil {
					want = c.text
				}
				if broker == "sqs" && c.sqs != nil {
					want = c.sqs
				}
				if err := p.Publish(t.Context(), redeliver.Outgoing{Body: []byte("b"), Headers: table{"h": c.value}}); err != nil {
					t.Fatalf("%s, %#v: %v", broker, c.value, err)
				}
				if got := s.sent[i].Headers["h"]; !reflect.DeepEqual(got, want) {
					t.Errorf("%s: %#v is sent as %#v, want %#v", broker, c.value, got, want)
				}
			}
			cycle := table{}
			cycle["a"], cycle["b"] = cycle, cycle
			err := p.Publish(t.Context(), redeliver.Outgoing{Body: []byte("b"), Headers: cycle})
			if !errors.Is(err, redeliver.ErrInvalidMessage) {
				t.Errorf("%s: a map that contains itself gives %v", broker, err)
			}
		})
	}
}
