package planreview

import (
	"fmt"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// The tests of this file compare a summary with what its apply does.

// withConfig replaces the estate's resources.
func (e *estate) withConfig(config string) *estate {
	e.Write("estate.tf", `variable "name" { type = string }
variable "vhost" { type = string }
`+config)
	return e
}

func (e *estate) edit(from, to string) {
	e.Write("estate.tf", strings.ReplaceAll(e.Read("estate.tf"), from, to))
}

func TestFortyEqualEdits(t *testing.T) {
	t.Parallel()
	e := newEstate(t).withConfig(`
resource "redeliver_rabbitmq_dead_letter_queue" "shared" { topic = "t0" }

resource "redeliver_rabbitmq_topic" "this" {
  count                = 40
  name                 = "t${count.index}"
  dead_letter_queue    = redeliver_rabbitmq_dead_letter_queue.shared.name
  retry                = { max_retries = 10 }
  acknowledge_warnings = ["foreign_dead_end"]
}`)
	e.Apply()
	e.edit("max_retries = 10", "max_retries = 12")

	plan := e.Plan("-out=tfplan")
	if n := strings.Count(plan, "Warning: Consumers"); n != 1 {
		t.Errorf("the plan has %d warnings of a redeploy", n)
	}
	if text := e.summarizeSaved().Text(); strings.Count(text, "\n") > 24 || !strings.Contains(text, "39 more") {
		t.Errorf("the summary does not fit on a screen:\n%s", text)
	}
}

// The plan itself refuses to replace a policy, a user or a vhost in this way.
func TestCreateBeforeDestroy(t *testing.T) {
	testtier.Slow(t)
	t.Parallel()
	e := newEstate(t)
	resources := map[string]string{
		"rabbitmq_parked_queue.refuses": `topic = "a"`,
		"rabbitmq_parked_queue.adopts":  "topic = \"b\"\nadopt_existing = true",
		"rabbitmq_exchange.refuses":     "name = \"a\"\ntype = \"topic\"",
		"rabbitmq_binding.refuses": "source = \"amq.topic\"\ndestination = \"amq.direct\"\ndestination_type = " +
			"\"exchange\"",
		"sqs_parked_queue.refuses":   `topic = "a"`,
		"sqs_parked_queue.adopts":    "topic = \"b\"\nadopt_existing = true",
		"nats_parked_queue.refuses":  `topic = "a"`,
		"redis_parked_queue.refuses": `topic = "a"`,
		"kafka_parked_queue.refuses": "topic = var.name",
	}

	var config string
	var replace []string
	for address, body := range resources {
		kind, name, _ := strings.Cut(address, ".")
		config += fmt.Sprintf("resource \"redeliver_%s\" %q {\n%s\nlifecycle { create_before_destroy = true }\n}\n",
			kind, name, body)
		replace = append(replace, "-replace=redeliver_"+address)
	}
	e.withConfig(config).Apply()

	summary := e.summarize(replace...)
	_, applied, _ := strings.Cut(e.MustFail("apply", "tfplan"), "Error: ") // warnings come first

	for _, r := range resourcesOf(summary) {
		hasFailed := strings.Contains(applied, "with "+r.Address+",")
		isAdopted := len(r.Objects) > 0 && r.Objects[0].Action == "adopt"
		if hasFailed != (r.Failure != "") || hasFailed == isAdopted {
			t.Errorf("%s failed: %t, but the summary has %+v\n%s", r.Address, hasFailed, r, applied)
		}
	}
}

func TestAFailedCheckAndAnotherProvidersSecret(t *testing.T) {
	t.Parallel()
	e := newEstate(t).withConfig(`
variable "database" {
  default   = { user = "orders", pool = "5" }
  sensitive = true
}

resource "terraform_data" "database" { input = var.database }

resource "redeliver_nats_topic" "this" {
  name               = "orders"
  retry              = { max_retries = 10 }
  allow_message_loss = true
}

check "drift" {
  assert {
    condition     = redeliver_nats_topic.this.name == "other"
    error_message = "Stream ${redeliver_nats_topic.this.name} has drifted."
  }
}`)
	e.Apply()

	unchanged := e.summarize().Text()
	e.expect(unchanged, "Failure: check.drift Stream orders has drifted.")
	tftest.ExpectNot(t, unchanged, "no drift")

	e.edit("max_retries = 10", "max_retries = 5")
	e.expect(e.summarize().Text(), "Topic orders", "max_retries 10 -> 5")
}

func TestARenameHasThePlansOrder(t *testing.T) {
	t.Parallel()
	e := newEstate(t).withConfig(`
resource "redeliver_sqs_topic" "this" {
  name               = "orders"
  allow_message_loss = true
}

resource "redeliver_redis_topic" "this" {
  name               = "orders"
  allow_message_loss = true
}`)
	e.Apply()
	e.edit(`"orders"`, `"sales"`)

	steps := topology.RetiredSteps(topology.RoleWork)
	e.expect(e.Plan("-out=tfplan"), steps)
	for _, topic := range e.summarizeSaved().Topics {
		if topic.Redeploy.Order != "after_apply" || !strings.Contains(topic.Redeploy.Advice, steps) {
			t.Errorf("on %s: %+v", topic.Broker, topic.Redeploy)
		}
	}
}
