package compat_test

import (
	"encoding/json"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
)

// TestUnfinishedRecreation restores the backup of an exchange that a release's killed apply had deleted. One apply must
// then restore the exchange with another team's bindings.
func TestUnfinishedRecreation(t *testing.T) {
	t.Parallel()
	eachSince(t, r5abc8bba, func(t *testing.T, r release) {
		v := vhost{t, rmqtest.Shared(t), "compat-" + string(r) + "-recreation"}
		if r.updating() {
			t.Run("kill", func(t *testing.T) { r.killRecreation(vhost{t, v.broker, v.name}) })
		}
		r.checkResumed(v, "recreation")
	})
}

// killRecreation writes the release's state.json and broker.json.
func (r release) killRecreation(v vhost) {
	t := v.t
	t.Helper()
	c := r.newWorkspace(t, "recreation", reach(t, v.broker, v.name))
	c.Apply()

	const exchange = "orders-retry"
	none := json.RawMessage("{}")
	v.request(http.MethodDelete, "exchanges", "/"+exchange, nil)
	v.restore(contents{
		Exchanges: []object{{Name: exchange, Type: "direct", Durable: true, Internal: true, Arguments: none}},
		Queues:    []object{{Name: "audit", Type: "classic", Durable: true, Arguments: none}},
		Bindings: []binding{
			{exchange, "orders-dlq", "queue", "orders-dlq"},
			{exchange, "audit", "queue", "audit"},
			{"amq.topic", exchange, "exchange", "#"},
		},
	})
	v.killBefore(c, "redeliver_rabbitmq_dead_letter_queue.orders", regexp.MustCompile(`PUT .*/`+exchange+`$`))

	// The messages come last, because the repair refuses to start while a bound queue has any.
	left := v.take()
	for i, q := range left.Queues {
		left.Queues[i].Messages = []string{q.Name + "/1"}
	}

	text, err := json.MarshalIndent(left, "", "  ")
	testkit.Must(t, err)
	if !strings.Contains(string(text), "saved_bindings") {
		t.Errorf("the broker has no backup:\n%s", text)
	}
	r.keep(t, append(text, '\n'), "recreation", "broker.json")
	r.keep(t, []byte(c.Read("terraform.tfstate")), "recreation", "state.json")
}
