package ops

import (
	"encoding/json"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// TestOddMessagesAsJSON: no message spoils the output that all the others are in.
func TestOddMessagesAsJSON(t *testing.T) {
	t.Parallel()
	deep := func(levels int) []byte {
		return []byte(strings.Repeat("[1e999,", levels) + "0" + strings.Repeat("]", levels))
	}
	for name, tt := range map[string]struct {
		msg  redeliver.Message
		want string
	}{
		"milliseconds for seconds": {redeliver.Message{Headers: map[string]any{"a": []any{map[string]any{"t": time.Unix(1700000000000, 0)}}}}, `"t": 1700000000000`},
		"deep":                     {redeliver.Message{Body: deep(maxBodyDepth)}, "body_json"},
		"long":                     {redeliver.Message{Body: []byte("[" + strings.Repeat("{},", 1000) + "0]")}, "body_json"},
		"too deep":                 {redeliver.Message{Body: deep(9999)}, "body_text"},
		"not UTF-8":                {redeliver.Message{Body: []byte("\"\xff\"")}, "body_base64"},
	} {
		out, err := json.MarshalIndent([]MessageView{NewMessageView(&Message{DeadMessage: redeliver.DeadMessage{Message: tt.msg}}, true)}, "", " ")
		if err != nil || !utf8.Valid(out) || !strings.Contains(string(out), tt.want) {
			t.Errorf("%s: %.200s, %v; want %s in it", name, out, err, tt.want)
		}
	}
}

// A key that the web page shows in a container must select the same message on a laptop.
func TestKeyIgnoresTheTimeZone(t *testing.T) {
	t.Parallel()
	const want = "cf3b9bdcce872fc3d0ded40802fd5c9e" // as in 0bee47da, on a machine in UTC
	for _, zone := range []*time.Location{time.Local, time.FixedZone("east", 3600), time.FixedZone("west", -5*3600)} {
		var msg Message
		msg.Headers = map[string]any{"x-death": []any{map[string]any{"time": time.Unix(1_800_000_000, 0).In(zone)}}}
		if got := msg.Key(); got != want {
			t.Errorf("in %s the key is %s, want %s", zone, got, want)
		}
	}
}

func TestKeyOfARetrySurvivesAnotherFailure(t *testing.T) {
	t.Parallel()
	key := func(id, body string, attempts int) string {
		msg := Message{Wait: &Wait{}}
		msg.ID, msg.Body, msg.Headers = id, []byte(body), map[string]any{"attempts": attempts}
		return msg.Key()
	}
	if key("a", "x", 1) != key("a", "x", 2) {
		t.Error("another failure changes the key")
	}
	if key("a", "x", 1) == key("a", "y", 1) || key("a", "x", 1) == key("b", "x", 1) || key("", "x", 1) == key("", "x", 2) {
		t.Error("different messages share a key")
	}
}
