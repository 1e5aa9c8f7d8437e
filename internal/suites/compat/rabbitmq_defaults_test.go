package compat_test

import (
	"bytes"
	"encoding/json"
	"slices"
	"testing"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

// defaultedAttributes are the attributes that differ if a release lacked today's defaults, by resource type. None of
// them describes a queue.
var defaultedAttributes = map[string][]string{
	"redeliver_rabbitmq_topic": {"dead_letter_via", "park", "manifest"},
}

// applyRabbitMQDefaults applies today's defaults to the state of a release that lacked them. That may only update
// resources in place, and only in [defaultedAttributes].
func (r release) applyRabbitMQDefaults(t *testing.T, c *tftest.CLI) {
	t.Helper()
	if r.since(r959184a0) {
		return
	}

	c.Plan("-out=defaults")
	var plan struct {
		Resources []struct {
			Address, Type string
			Change        struct {
				Actions       []string
				Before, After map[string]json.RawMessage
			}
		} `json:"resource_changes"`
	}
	testkit.Must(t, json.Unmarshal([]byte(c.Must("show", "-json", "defaults")), &plan))

	for _, resource := range plan.Resources {
		change := resource.Change
		if slices.Contains(change.Actions, "create") || slices.Contains(change.Actions, "delete") {
			r.broken(t, "today's defaults plan %q for %s", change.Actions, resource.Address)
		}

		for name, before := range change.Before {
			isDefaulted := slices.Contains(defaultedAttributes[resource.Type], name)
			if !isDefaulted && !bytes.Equal(before, change.After[name]) {
				r.broken(t, "today's defaults change %s of %s from %s to %s", name, resource.Address, before, change.After[name])
			}
		}
	}
	c.Must("apply", "defaults")
}

// TestUnusedParkedQueue upgrades topics whose parked queue got no message. Only the topic that has not acknowledged
// that begins to park, and its queues keep their messages.
func TestUnusedParkedQueue(t *testing.T) {
	t.Parallel()
	const r, name, vhost = r959184a0, "rabbitmq-parked", "compat-959184a0-parked"
	broker := rmqtest.Shared(t)
	env := reach(t, broker, vhost)
	r.newWorkspace(t, name, env).Apply()

	queues := []string{"orders", "orders-dlq", "orders-parked"}
	for _, queue := range queues {
		rmqtest.Fill(t, broker, vhost, queue, make([]amqp091.Publishing, 3)...)
	}

	state := string(read(t, r.fixture(name, "state.json")))
	rejecting := r.newWorkspace(t, name, env)
	rejecting.Write("terraform.tfstate", state)
	rejecting.Edit("acknowledge_warnings =", "park = \"reject\"\nacknowledge_warnings =")
	tftest.Expect(t, rejecting.Plan(), "No changes")

	c := r.newWorkspace(t, name, env)
	c.Write("terraform.tfstate", state)
	tftest.Expect(t, c.Apply(), `all["orders"] will be updated in-place`, `"reject" -> "publish"`,
		"Upgrade it first", "0 added, 1 changed, 0 destroyed")
	tftest.Expect(t, c.Plan(), "No changes")
	for _, queue := range queues {
		rmqtest.WaitDepth(t, broker, vhost, queue, 3)
	}
}
