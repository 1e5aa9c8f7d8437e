package loss_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/hashicorp/terraform-plugin-go/tfprotov6"
	"github.com/hashicorp/terraform-plugin-go/tftypes"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/sqstest/fake"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tcpproxy"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// site is the place of one guard's case on a broker. In its configurations, NAME stands for the case's name.
type site struct {
	*topic
	guards         brokerGuards
	broker, name   string
	variables      map[string]string
	providerConfig string
}

// guardCases has cases by their names.
type guardCases map[string]func(*site)

// run gives each case a site on the broker.
func (cases guardCases) run(t *testing.T, b broker, guards brokerGuards) {
	t.Helper()
	create := startWithoutQueues(t, b)

	for name, check := range cases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			v := b.variants[0]
			v.Broker = b.name
			v.Name = "unused"

			s := &site{topic: newTopic(t, v, create), guards: guards, broker: b.name, name: name}
			s.variables = s.environment()
			if b.name == sqstopology.Name {
				s.providerConfig = s.sqsProvider(`{}`)
			}
			check(s)
		})
	}
}

// startWithoutQueues is [broker.start], except that it saves RabbitMQ the queues that the cases would not use.
func startWithoutQueues(t *testing.T, b broker) func(*topic) driver {
	if b.name != rmqtopology.Name {
		return b.start(t)
	}

	v := newVHost(t)
	proxy := tcpproxy.New(t, v.broker.Address(), nil)
	return func(tp *topic) driver {
		tp.readsUntilRequeue = 100
		return &rabbitMQDriver{vhost: v, tp: tp, proxy: proxy, publisherProxy: proxy}
	}
}

// sqsProvider returns a provider block for the site's fake, with further settings of sqs.
func (s *site) sqsProvider(settings string) string {
	base := fmt.Sprintf(`{"endpoint":%q,"region":%q,"account_id":%q,"access_key":"test","secret_key":"test"}`,
		s.variables["AWS_ENDPOINT_URL"], fake.Region, fake.Account)
	return `{"sqs":` + s.merge(base, settings) + `}`
}

// merge joins JSON objects, and fills in NAME. A later field replaces an earlier field.
func (s *site) merge(objects ...string) string {
	s.t.Helper()
	fields := map[string]json.RawMessage{}
	for _, object := range objects {
		if object != "" {
			testkit.Must(s.t, json.Unmarshal([]byte(strings.ReplaceAll(object, "NAME", s.name)), &fields))
		}
	}

	text, err := json.Marshal(fields)
	testkit.Must(s.t, err)
	return string(text)
}

// block is a resource with its configuration. Its methods take changes to that configuration, as JSON objects.
type block struct {
	*resource
	site   *site
	config string
}

// declare returns a resource that is not in the state. An example of kind is "topic".
func (s *site) declare(kind string, config ...string) *block {
	r := &resource{
		t: s.t, environment: s.variables, providerConfig: s.providerConfig,
		typeName: "redeliver_" + s.broker + "_" + kind, state: jsonValue("null"),
	}
	return &block{r, s, s.merge(config...)}
}

func (s *site) create(kind string, config ...string) *block {
	s.t.Helper()
	b := s.declare(kind, config...)
	b.mustApply()
	return b
}

const (
	failureQueueConfig = `{"topic":"NAME"}`
	// loneTopicConfig needs no other resource.
	loneTopicConfig = `{"name":"NAME","allow_message_loss":true,"retry":{"delays":["1s"]}}`

	deleteNonEmpty   = `{"delete_non_empty":true}`
	allowMessageLoss = `{"allow_message_loss":true}`
)

// createTopic creates a topic with a dead-letter queue, and gives its manifest to the site's clients.
func (s *site) createTopic(changes ...string) (work, dead *block) {
	s.t.Helper()
	dead = s.create("dead_letter_queue", failureQueueConfig, s.guards.deadConfig)
	config := fmt.Sprintf(`{"name":"NAME","dead_letter_queue":%q,"retry":{"delays":["1s"]}}`, dead.text("name"))
	work = s.create("topic", config, s.guards.topicConfig, s.merge(changes...))
	s.useManifestOf(work)
	return work, dead
}

// useManifestOf gives a topic's manifest to the site's clients.
func (s *site) useManifestOf(work *block) {
	s.t.Helper()
	var err error
	s.manifest, err = redeliver.ParseManifest([]byte(work.text("manifest")))
	testkit.Must(s.t, err)
	s.contract = topology.ManifestOf(s.manifest)
	s.work = s.contract.WorkQueue
	s.dead = s.contract.DeadLetter.ManifestQueue
}

// refresh reads the resource into its state, as Terraform does before a plan.
func (b *block) refresh(server tfprotov6.ProviderServer) error {
	if string(b.state.JSON) == "null" {
		return nil
	}

	response, err := server.ReadResource(b.t.Context(), &tfprotov6.ReadResourceRequest{
		TypeName: b.typeName, CurrentState: b.state, Private: b.private,
	})
	testkit.Must(b.t, err)
	if err := errorOf(response.Diagnostics); err != nil {
		return err
	}

	b.state, b.private = response.NewState, response.Private
	return nil
}

// planIn refreshes and plans the resource as a part of this provider's plan.
func (b *block) planIn(
	server tfprotov6.ProviderServer, changes ...string,
) (*tfprotov6.PlanResourceChangeResponse, error) {
	if err := b.refresh(server); err != nil {
		return nil, err
	}

	plan := b.plan(server, b.site.merge(b.config, b.site.merge(changes...)))
	return plan, errorOf(plan.Diagnostics)
}

func (b *block) tryPlan(changes ...string) error {
	_, err := b.planIn(b.newProvider(), changes...)
	return err
}

// tryPlanBeside plans after another resource's refresh. Without a refresh, the provider cannot tell a plan from an
// apply, and some refusals are only warnings.
func (b *block) tryPlanBeside(neighbour *block) error {
	server := b.newProvider()
	_, err := neighbour.planIn(server)
	testkit.Must(b.t, err)

	_, err = b.planIn(server)
	return err
}

// tryPlanReplacement plans as Terraform does for -replace: first an update, and then a create.
func (b *block) tryPlanReplacement(changes ...string) error {
	server := b.newProvider()
	update, err := b.planIn(server, changes...)
	testkit.Must(b.t, err)

	successor := *b.resource
	successor.state = jsonValue("null")
	successor.private = update.PlannedPrivate
	return errorOf(successor.plan(server, b.site.merge(b.config, b.site.merge(changes...))).Diagnostics)
}

// mustPlan returns the text of the plan's warnings.
func (b *block) mustPlan(changes ...string) (warnings string) {
	b.t.Helper()
	plan, err := b.planIn(b.newProvider(), changes...)
	testkit.Must(b.t, err)

	for _, d := range plan.Diagnostics {
		warnings += d.Summary + ": " + d.Detail + "\n"
	}
	return warnings
}

// mustApply plans and applies, and keeps the changes in the configuration.
func (b *block) mustApply(changes ...string) {
	b.t.Helper()
	b.config = b.site.merge(b.config, b.site.merge(changes...))

	plan, err := b.planIn(b.newProvider())
	testkit.Must(b.t, err)
	testkit.Must(b.t, b.apply(b.newProvider(), b.config, plan))
}

func (b *block) mustDestroy() {
	b.t.Helper()
	testkit.Must(b.t, errors.Join(b.destroy()))
}

// schemas caches the provider's schemas, which are slow to build.
var schemas struct {
	once   sync.Once
	byType map[string]*tfprotov6.Schema
}

// text returns a string attribute from the state.
func (b *block) text(attribute string) (value string) {
	b.t.Helper()
	schemas.once.Do(func() {
		response, err := b.newProvider().GetProviderSchema(b.t.Context(), &tfprotov6.GetProviderSchemaRequest{})
		testkit.Must(b.t, err)
		schemas.byType = response.ResourceSchemas
	})

	state, err := b.state.Unmarshal(schemas.byType[b.typeName].ValueType())
	testkit.Must(b.t, err)

	var attributes map[string]tftypes.Value
	testkit.Must(b.t, state.As(&attributes))
	testkit.Must(b.t, attributes[attribute].As(&value))
	return value
}

// expectRefusal checks that a step has failed for this reason.
func (s *site) expectRefusal(err error, reason string) {
	s.t.Helper()
	if err == nil || !strings.Contains(err.Error(), reason) {
		s.t.Fatalf("want a refusal with %q, got: %v", reason, err)
	}
}

// dynamicObject returns the JSON of a dynamic attribute that is an object with one string.
func dynamicObject(key, value string) string {
	return fmt.Sprintf(`{"type":["object",{%q:"string"}],"value":{%[1]q:%q}}`, key, value)
}
