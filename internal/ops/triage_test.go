package ops

import (
	"strings"
	"testing"
	"time"
)

func TestAgeFiltersTakeTimes(t *testing.T) {
	t.Parallel()
	var msg Message
	msg.FailedAt = time.Date(2024, 3, 1, 14, 10, 0, 0, time.UTC)
	for text, older := range map[string]bool{
		"1h": true, "2024-03-01T14:10:00Z": false, "2024-03-01T14:10:00.001Z": true, "2024-03-01T15:00+01:00": false,
		"2024-03-01 14:30Z": true, "2024-03-01 09:30:00-05:00": true,
	} {
		if selects(t, Filters{OlderThan: text}, &msg) != older || selects(t, Filters{NewerThan: text}, &msg) == older {
			t.Errorf("%s: want older = %v", text, older)
		}
	}
}

func TestFilterErrorsNameTheFix(t *testing.T) {
	t.Parallel()
	for f, fix := range map[*Filters]string{
		{NewerThan: "2024-03-01 14:00"}: "zone", {OlderThan: "14:00"}: "zone", {Keys: []string{"c-7"}}: "routing_key ==",
	} {
		if _, err := f.Filter(t.Context(), nil); err == nil || !strings.Contains(err.Error(), fix) {
			t.Errorf("error %v, want %s", err, fix)
		}
	}
}

func TestGroupByBodyField(t *testing.T) {
	t.Parallel()
	by, err := newGrouping([]string{"body.shop.id"})
	if err != nil {
		t.Fatal(err)
	}
	groups := map[string]int{
		`{"shop":{"id":"ö"}}`: 1, `{"n":1,"shop":{"id":"\u00f6"}}`: 1,
		`{"Type":"Notification","TopicArn":"a","Message":"{\"shop\":{\"id\":\"ö\"}}"}`: 1,

		`{"shop":{"id":1234567890123456701}}`: 2, `{"shop":{"id":1234567890123456702}}`: 3,
		`{"shop":{"id":""}}`: 4, `{"shop":7}`: 5, `{}`: 5, "text": 6, "\xff": 6,
	}
	for first := range groups {
		for second := range groups {
			var a, b Message
			a.Body, b.Body = []byte(first), []byte(second)
			if want := groups[first] == groups[second]; selects(t, Filters{Groups: []string{by.groupOf(&a).ID}}, &b) != want {
				t.Errorf("the group of %q selects %q: %v", first, second, !want)
			}
		}
	}
	for _, field := range []string{"body.", "body.a..b", "body.items[0]"} {
		if _, err := newGrouping([]string{field}); err == nil {
			t.Errorf("%s is accepted", field)
		}
	}
}

func TestBareStatusesAndStatesStayApart(t *testing.T) {
	t.Parallel()
	for a, b := range map[string]string{
		"payments 503": "payments 402", "POST /charge -> 503": "POST /charge -> 402", "order Declined": "order Pending",
	} {
		if maskError(a) == maskError(b) {
			t.Errorf("%q and %q are one group", a, b)
		}
	}
}
