package loss_test

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/hashicorp/terraform-plugin-go/tfprotov6"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/redelivertest"
)

// resource is a resource of the provider. The tests call the provider as Terraform does, but can apply a
// deletion that its plan would refuse. That happens if a message arrives between the two.
type resource struct {
	t           *testing.T
	environment map[string]string
	// providerConfig is the provider block as JSON. It may be empty.
	providerConfig string
	typeName       string
	state          *tfprotov6.DynamicValue
	private        []byte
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
	getenv := func(name string) string { return r.environment[name] }
	server, err := provider.NewServerOf(provider.NewWithEnv("test", getenv))
	testkit.Must(r.t, err)
	request := &tfprotov6.ConfigureProviderRequest{Config: jsonValue(cmp.Or(r.providerConfig, "{}"))}
	response, err := server.ConfigureProvider(r.t.Context(), request)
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

func createResource(t *testing.T, environment map[string]string, typeName, config string) *resource {
	t.Helper()
	r := &resource{t: t, environment: environment, typeName: typeName, state: jsonValue("null")}
	server := r.newProvider()
	plan := r.plan(server, config)
	testkit.Must(t, errorOf(plan.Diagnostics))
	testkit.Must(t, r.apply(server, config, plan))
	return r
}

func (r *resource) planDestroy() error { return errorOf(r.plan(r.newProvider(), "null").Diagnostics) }

// destroy plans the deletion, and applies it even if the plan fails.
func (r *resource) destroy() (planErr, applyErr error) {
	planErr = r.planDestroy()
	plan := &tfprotov6.PlanResourceChangeResponse{PlannedState: jsonValue("null"), PlannedPrivate: r.private}
	return planErr, r.apply(r.newProvider(), "null", plan)
}

// The providers of these brokers turn the losses that their admin packages report into an error of the plan.
func TestPlanRefusesToDestroyMessages(t *testing.T) {
	t.Parallel()
	for _, b := range []broker{kafkaBroker, natsBroker, redisBroker} {
		t.Run(b.name, func(t *testing.T) {
			t.Parallel()
			v := b.variants[0]
			v.Broker = b.name
			tp := newTopic(t, v, b.start(t))
			const config = `{"name":"new","allow_message_loss":true,"retry":{"delays":["1s"]}}`
			r := createResource(t, tp.environment(), "redeliver_"+b.name+"_topic", config)
			testkit.Must(t, r.planDestroy())

			created := redelivertest.Topic{Broker: b.name, Name: "new", NoDeadLetterQueue: true}
			tp.manifest = redelivertest.Manifest(t, created)
			tp.publish("ack 1")
			if err := r.planDestroy(); err == nil || !strings.Contains(err.Error(), "message") {
				t.Fatalf("the topic has a message, and the plan that destroys it returned %v", err)
			}
		})
	}
}
