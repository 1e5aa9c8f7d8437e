package interop_test

import (
	"encoding/json"
	"testing"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
)

// checkByName proves that the command finds a dead letter's origin and restarts its schedule without a manifest. It
// has to guess the convention then. suffix makes the dead-letter queue's name.
func (l library) checkByName(t *testing.T, kind, suffix string) {
	t.Helper()
	w := apply(t, l.broker(t), l.resources)
	if l.publish == nil {
		l.publish = (*workspace).publish
	}
	queue := []string{w.topic + suffix, "--" + kind}
	if uri, err := amqp091.ParseURI(w.url); kind == "rabbitmq" {
		testkit.Must(t, err)
		queue[1] = "--vhost=" + uri.Vhost
	}
	origin := w.topic
	if l.summary == "" { // The dead letter says nothing.
		origin = ""
	}
	program := w.startProgram(l.program)
	l.publish(w, "failing")
	for range 2 {
		l.failOnSchedule(w, program, "failing")
		l.deadLetter(w, program)
		var s ops.Summary
		out := w.redeliver(append([]string{"dlq", "summary", "--output", "json"}, queue...)...)
		testkit.Must(t, json.Unmarshal([]byte(out), &s))
		if len(s.Groups) != 1 || s.Groups[0].Source != origin {
			t.Errorf("dlq summary does not show the origin %q: %s", origin, out)
		}
		w.redeliver(append([]string{"dlq", "replay"}, queue...)...)
	}
	w.expect(program, "failing")
}
