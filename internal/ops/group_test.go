package ops

import (
	"fmt"
	"regexp"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

func TestKeysAreMasked(t *testing.T) {
	t.Parallel()
	for key, want := range map[string]string{
		"order.1234.created": "order.#.created", "order.7": "order.#", "order-7_paid": "order-#_paid", "user123.in": "#.in",
		"a.abcdefab-ABCD-abcd-abcd-abcdefabcdef.b": "a.#.b", "doc.507f1f77bcf86cd799439011": "doc.#", "job.abcdefa1": "job.#",
		"order.v2.created": "", "s3.eu-west-1.ObjectCreated": "", "base64.OrderCreatedV2": "", "": "",
	} {
		if want == "" {
			want = key
		}
		if got := maskKey(key); got != want {
			t.Errorf("%q: %q, want %q", key, got, want)
		}
	}
}

func selects(t *testing.T, f Filters, msg *Message) bool {
	t.Helper()
	filter, err := f.Filter(t.Context(), func(error) {})
	if err != nil {
		t.Fatal(err)
	}
	return filter(msg)
}

func TestReleasedGroupIDs(t *testing.T) {
	t.Parallel()
	const line = "order 1041 not found"
	msg := &Message{DeadMessage: redeliver.DeadMessage{Reason: line, LastError: line, OriginalRoutingKey: "order.paid"}}
	if id := defaultGrouping.groupOf(msg).ID; id != "8c526c4a9bc1" {
		t.Errorf("the id has changed to %s", id)
	}
}

func TestGroupIDsSelectTheirMessages(t *testing.T) {
	t.Parallel()
	const odd = `a b,c:\'%`
	var all []*Message
	for i := range 60 {
		msg := &Message{DeadMessage: redeliver.DeadMessage{
			Reason: "rejected", LastError: []string{"timeout", "declined"}[i%2], OriginalQueue: fmt.Sprint("q", i%3),
			OriginalRoutingKey: fmt.Sprintf("order.%d.created", i*97), Message: redeliver.Message{Type: fmt.Sprint(i % 4)},
		}}
		if i%5 > 0 {
			msg.Headers = map[string]any{odd: []any{"", "a", "b", int64(7)}[i%5-1]}
		}
		all = append(all, msg)
	}
	shellWord := regexp.MustCompile(`^[\w:,%+.-]+$`)
	for _, tt := range []struct {
		by     []string
		groups int
	}{
		{nil, 6},
		{[]string{"error"}, 2},
		{[]string{"reason"}, 1},
		{[]string{"key"}, 1},
		{[]string{"type", "queue"}, 12},
		{[]string{"header:" + odd}, 5},
		{[]string{"header:" + odd, "error", "error"}, 10},
	} {
		by, err := newGrouping(tt.by)
		if err != nil {
			t.Fatal(err)
		}
		ids := map[string]bool{}
		for _, msg := range all {
			ids[by.groupOf(msg).ID] = true
		}
		if len(ids) != tt.groups {
			t.Errorf("by %q: %d groups, want %d", tt.by, len(ids), tt.groups)
		}
		for id := range ids {
			for i, msg := range all {
				if selects(t, Filters{Groups: []string{id}}, msg) != (by.groupOf(msg).ID == id) || !shellWord.MatchString(id) {
					t.Fatalf("id %s is wrong about message %d", id, i)
				}
			}
		}
	}
	for _, suffix := range []string{"0", ":", ":size", ":header:", ":%", ":type,error"} {
		if _, err := inGroups([]string{"8c526c4a9bc1" + suffix}); err == nil {
			t.Errorf("an id that ends in %q is accepted", suffix)
		}
	}
}

func TestWhereSeesInsideBodies(t *testing.T) {
	t.Parallel()
	const sns = `{"Type":"Notification","TopicArn":"arn","Message":"{\"amount\":120,\"Type\":\"order\"}"}`
	for body, where := range map[string]string{
		sns: `body.amount == 120 && body.Type == "Notification" && fromJSON(body.Message).amount == 120 && ` +
			`payload.Type == "order" && payload.TopicArn == nil`,
		`{"Type":"Notification","TopicArn":"arn","Message":"hi"}`: `body.Message == "hi" && payload == "hi"`,
		`{"Message":"{\"amount\":1}"}`:                            `body.amount == nil && payload.Message != nil`,
		"\ufeff" + `{"amount":1}`:                                 `body.amount == 1 && payload.amount == 1`,
		"text":                                                    `body == "text" && payload == "text"`,
	} {
		msg := &Message{DeadMessage: redeliver.DeadMessage{Message: redeliver.Message{Body: []byte(body)}}}
		if !selects(t, Filters{Where: where}, msg) {
			t.Errorf("%s is false for %s", where, body)
		}
	}
}
