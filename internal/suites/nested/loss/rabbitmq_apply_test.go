package loss_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/hashicorp/terraform-plugin-go/tfprotov6"
	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
)

// resource is a RabbitMQ resource of the provider. The tests call the provider as Terraform does, but can apply a
// deletion that its plan would refuse. That happens if a message arrives between the two.
type resource struct {
	t        *testing.T
	vhost    vhost
	typeName string
	state    *tfprotov6.DynamicValue
	private  []byte
}

func jsonValue(text string) *tfprotov6.DynamicValue {
	return &tfprotov6.DynamicValue{JSON: []byte(text)}
}

func errorOf(diagnostics []*tfprotov6.Diagnostic) (err error) {
	for _, d := range diagnostics {
		if d.Severity == tfprotov6.DiagnosticSeverityError {
			err = errors.Join(err, fmt.Errorf("%s: %s", d.Summary, d.Detail))
		}
	}
	return err
}

// newProvider returns the provider of one Terraform command, which has nothing in its cache.
func (r *resource) newProvider() tfprotov6.ProviderServer {
	b := r.vhost.broker
	environment := map[string]string{
		"REDELIVER_RABBITMQ_ENDPOINTS": b.ManagementURL(), "REDELIVER_RABBITMQ_AMQP_ENDPOINTS": "amqp://" + b.Address(),
		"REDELIVER_RABBITMQ_USERNAME": b.Username(), "REDELIVER_RABBITMQ_PASSWORD": b.Password(),
		"REDELIVER_RABBITMQ_VHOST": r.vhost.name,
	}
	server, err := provider.NewServerOf(provider.NewWithEnv("test", func(name string) string { return environment[name] }))
	testkit.Must(r.t, err)
	response, err := server.ConfigureProvider(r.t.Context(), &tfprotov6.ConfigureProviderRequest{Config: jsonValue("{}")})
	testkit.Must(r.t, err)
	testkit.Must(r.t, errorOf(response.Diagnostics))
	return server
}

func (r *resource) plan(server tfprotov6.ProviderServer, config string) *tfprotov6.PlanResourceChangeResponse {
	response, err := server.PlanResourceChange(r.t.Context(), &tfprotov6.PlanResourceChangeRequest{
		TypeName: r.typeName, PriorState: r.state, PriorPrivate: r.private,
		ProposedNewState: jsonValue(config), Config: jsonValue(config),
	})
	testkit.Must(r.t, err)
	return response
}

func (r *resource) apply(
	server tfprotov6.ProviderServer, config string, plan *tfprotov6.PlanResourceChangeResponse,
) error {
	response, err := server.ApplyResourceChange(r.t.Context(), &tfprotov6.ApplyResourceChangeRequest{
		TypeName: r.typeName, PriorState: r.state, Config: jsonValue(config),
		PlannedState: plan.PlannedState, PlannedPrivate: plan.PlannedPrivate, PlannedIdentity: plan.PlannedIdentity,
	})
	testkit.Must(r.t, err)
	if err := errorOf(response.Diagnostics); err != nil {
		return err
	}
	r.state, r.private = response.NewState, response.Private
	return nil
}

func (v vhost) create(t *testing.T, kind, config string) *resource {
	t.Helper()
	r := &resource{t: t, vhost: v, typeName: "redeliver_rabbitmq_" + kind, state: jsonValue("null")}
	server := r.newProvider()
	plan := r.plan(server, config)
	testkit.Must(t, errorOf(plan.Diagnostics))
	testkit.Must(t, r.apply(server, config, plan))
	return r
}

// destroy plans the deletion, and applies it even if the plan fails.
func (r *resource) destroy() (planErr, applyErr error) {
	planErr = errorOf(r.plan(r.newProvider(), "null").Diagnostics)
	plan := &tfprotov6.PlanResourceChangeResponse{PlannedState: jsonValue("null"), PlannedPrivate: r.private}
	return planErr, r.apply(r.newProvider(), "null", plan)
}

// expectKept checks that the plan and the apply each refuse the deletion because of a queue's message.
func (r *resource) expectKept(queue string) {
	r.t.Helper()
	planErr, applyErr := r.destroy()
	for step, err := range map[string]error{"plan": planErr, "apply": applyErr} {
		if err == nil || !strings.Contains(err.Error(), queue) || !strings.Contains(err.Error(), "1 message") {
			r.t.Fatalf("queue %q has a message, and the %s that deletes a %s returned %v", queue, step, r.typeName, err)
		}
	}
}

// configs has the configuration of each kind of resource, as a format for the topic's name.
var configs = map[string]string{
	"dead_letter_queue": `{"topic":%q}`,
	"parked_queue":      `{"topic":%q}`,
	"hold_ladder":       `{"topic":%q,"delays":["10m"]}`,
	"topic": `{"name":%q,"dead_letter_queue":"%[1]s-dlq","retry":{"strategy":"republish"},
		"hold_queues":[{"name":"%[1]s-hold-600s","delay":"10m"}]}`,
}

func TestRabbitMQDestroyKeepsMessages(t *testing.T) {
	t.Parallel()
	v := newVHost(t)
	for name, c := range map[string]struct {
		// kind is the resource to destroy.
		kind string
		// queue gets a message. If it is "", the resource must be destroyed.
		queue string
	}{
		"work": {"topic", "work"}, "retry": {"topic", "retry-hold-600s"}, "empty-work": {"topic", ""},
		"ladder": {"hold_ladder", "ladder-hold-600s"}, "empty-ladder": {"hold_ladder", ""},
		"dead": {"dead_letter_queue", "dead-dlq"}, "empty-dead": {"dead_letter_queue", ""},
		"park": {"parked_queue", "park-parked"}, "empty-park": {"parked_queue", ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			create := func(kind string) *resource { return v.create(t, kind, fmt.Sprintf(configs[kind], name)) }
			if c.kind == "topic" {
				create("dead_letter_queue")
				create("hold_ladder")
			}
			r := create(c.kind)
			if c.queue == "" {
				testkit.Must(t, errors.Join(r.destroy()))
				return
			}
			rmqtest.Publish(t, v.broker, v.name, "", c.queue, amqp091.Publishing{Body: []byte("kept")})
			r.expectKept(c.queue)
			rmqtest.WaitDepth(t, v.broker, v.name, c.queue, 1)
		})
	}
}
