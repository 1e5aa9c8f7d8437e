package language

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
)

// These tests have more topics than Terraform has workers, and no references that would order them.

const topicCount = 40

// verdict is the result of a plan.
type verdict struct {
	hasPassed bool
	// causes has the distinct titles of the diagnostics in order, and details all their texts.
	causes  []string
	details string
	// order has the resources in the order in which Terraform started on them.
	order []resourceInstance
}

type resourceInstance struct {
	Type string `json:"resource_type"`
	Key  string `json:"resource_key"`
}

// hasQueueBeforePolicy reports whether Terraform started on a queue before the policy with the same key.
func (v verdict) hasQueueBeforePolicy() bool {
	for i, policy := range v.order {
		queue := resourceInstance{"redeliver_rabbitmq_dead_letter_queue", policy.Key}
		if policy.Type == "redeliver_rabbitmq_policy" && slices.Contains(v.order[:i], queue) {
			return true
		}
	}
	return false
}

func (e *estate) verdict(args ...string) (v verdict) {
	out, err := e.Try(append([]string{"plan", "-json"}, args...)...)
	v.hasPassed = err == nil

	for line := range strings.Lines(out) {
		var event struct {
			Type       string
			Hook       struct{ Resource resourceInstance }
			Diagnostic *struct{ Summary, Detail string }
		}
		if json.Unmarshal([]byte(line), &event) != nil {
			continue
		}

		if event.Type == "refresh_start" {
			v.order = append(v.order, event.Hook.Resource)
		}
		if event.Diagnostic != nil {
			v.causes = append(v.causes, event.Diagnostic.Summary)
			v.details += event.Diagnostic.Detail + "\n"
		}
	}

	slices.Sort(v.causes)
	v.causes = slices.Compact(v.causes)
	return v
}

// expectVerdict plans with several numbers of workers. Each cause must contain one of the texts, in order.
func (e *estate) expectVerdict(passes bool, causes []string, args ...string) {
	e.t.Helper()
	for _, workers := range []int{10, 50, 2, 10, 10}[:testtier.Size(2, 5)] {
		v := e.verdict(append(args, fmt.Sprint("-parallelism=", workers))...)
		if v.hasPassed != passes || !slices.EqualFunc(v.causes, causes, strings.Contains) {
			e.t.Errorf("with %d workers, the plan passes: %t, with the causes %q, want %t and %q\n%s",
				workers, v.hasPassed, v.causes, passes, causes, v.details)
		}
	}
}

// configureMany writes a strict configuration. In it, BROKER and NAME stand for those of the estate.
func (e *estate) configureMany(config string) {
	if !strings.Contains(e.Provider, "strict") {
		e.Provider += "\nstrict = true"
	}

	locals := fmt.Sprintf(`locals { names = toset([for i in range(%d) : format("NAME-%%02d", i)]) }`, topicCount)
	e.Configure(strings.NewReplacer("BROKER", e.broker, "NAME", e.name).Replace(locals + config))
}

const literalNames = `
variable "missing" {
  type    = list(string)
  default = []
}
resource "redeliver_BROKER_topic" "all" {
  for_each          = local.names
  name              = each.key
  dead_letter_queue = "BROKER" == "redis" ? "{${each.key}}-dlq" : "${each.key}-dlq"
  # depends_on = [redeliver_BROKER_dead_letter_queue.all]
}
resource "redeliver_BROKER_dead_letter_queue" "all" {
  for_each = setsubtract(local.names, [for suffix in var.missing : "NAME-${suffix}"])
  topic    = each.key
}`

func TestLiteralNamesGiveOneVerdict(t *testing.T) {
	t.Parallel()
	onEach(t, func(_ *testing.T, e *estate) {
		e.configureMany(literalNames)
		e.expectVerdict(true, nil)

		// On SQS, another provider may create them.
		e.expectVerdict(e.broker == "sqs", []string{"-07", "-21", "-33"}, `-var=missing=["07","21","33"]`)

		e.configureMany(strings.Replace(literalNames, "# depends_on", "depends_on", 1))
		if v := e.verdict("-parallelism=1"); !v.hasPassed || len(v.causes) > 0 {
			e.t.Errorf("with one worker and depends_on, the plan says:\n%s", v.details)
		}
	}, "sqs", "nats", "redis", "kafka")
}

const retentionPolicies = `
resource "redeliver_rabbitmq_dead_letter_queue" "all" {
  for_each   = local.names
  vhost      = "VHOST"
  convention = "custom"
  name       = each.key
  queue_type = "classic"
  # depends_on = [redeliver_rabbitmq_policy.all]
}
resource "redeliver_rabbitmq_policy" "all" {
  for_each           = local.names
  vhost              = "VHOST"
  name               = "retention-${each.key}"
  pattern            = "^${each.key}$"
  definition         = { message-ttl = 3600000 }
  allow_message_loss = true
}`

func TestOwnPoliciesGiveOneVerdict(t *testing.T) {
	t.Parallel()
	e := newEstate(t, "rabbitmq")
	broker := rmqtest.Shared(t)
	vhost := rmqtest.VHost(t, broker)
	config := strings.ReplaceAll(retentionPolicies, "VHOST", vhost)

	e.configureMany(config)
	e.Apply()
	e.expectVerdict(true, nil)

	t.Log("one worker")
	if testtier.IsFull() { // each queue that comes before its policy waits
		switch v := e.verdict("-parallelism=1"); {
		case !v.hasQueueBeforePolicy(): // Terraform chooses the order
			if !v.hasPassed || len(v.causes) > 0 {
				t.Errorf("with all policies first, the plan says:\n%s", v.details)
			}
		case v.hasPassed || !strings.Contains(v.details, "list it in depends_on"):
			t.Errorf("the plan does not say how to settle the question:\n%s", v.details)
		}
	}
	e.configureMany(strings.Replace(config, "# depends_on", "depends_on", 1))
	if v := e.verdict("-parallelism=1"); !v.hasPassed || len(v.causes) > 0 {
		t.Errorf("with one worker and depends_on, the plan says:\n%s", v.details)
	}

	t.Log("foreign policies")
	e.configureMany(config)
	for _, suffix := range []string{"07", "21", "33"} {
		putPolicy(t, broker, "policies/"+vhost+"/foreign-"+suffix, "-"+suffix+"$", 9, map[string]int{"max-length": 5})
	}
	e.expectVerdict(false, []string{"foreign-07", "foreign-21", "foreign-33"})
}

func putPolicy(t *testing.T, b *rmqtest.Broker, path, pattern string, priority int, definition map[string]int) {
	t.Helper()
	policy := struct {
		Pattern    string         `json:"pattern"`
		Priority   int            `json:"priority"`
		Definition map[string]int `json:"definition"`
	}{pattern, priority, definition}

	status, answer := rmqtest.Request(t, b, http.MethodPut, "/api/"+path, policy)
	if status >= http.StatusMultipleChoices {
		t.Fatalf("writing %s: %d %s", path, status, answer)
	}
}

// Unlike for_each, separate resources let Terraform skip only the topic of a queue that fails.
const separateTopic = `
resource "redeliver_rabbitmq_dead_letter_queue" "TOPIC" {
  vhost      = "VHOST"
  convention = "custom"
  name       = "TOPIC-dlq"
  queue_type = "classic"
}
resource "redeliver_rabbitmq_topic" "TOPIC" {
  vhost                = "VHOST"
  convention           = "custom"
  name                 = "TOPIC"
  queue_type           = "classic"
  allow_message_loss   = true
  acknowledge_warnings = ["in_place_on_classic"]
  depends_on           = [redeliver_rabbitmq_dead_letter_queue.TOPIC]
}`

func TestAHazardOfAllQueuesHidesNoTopic(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"policies", "operator-policies"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			e := newEstate(t, "rabbitmq")
			broker := rmqtest.Shared(t)
			vhost := rmqtest.VHost(t, broker)

			var config strings.Builder
			for _, topic := range []string{"crm", "pay", "ship"} {
				config.WriteString(strings.NewReplacer("TOPIC", topic, "VHOST", vhost).Replace(separateTopic))
			}
			e.configureMany(config.String())
			e.Apply()

			putPolicy(t, broker, kind+"/"+vhost+"/all", "-dlq$", 0, map[string]int{"message-ttl": 60_000})
			for _, topic := range []string{"crm", "pay", "ship"} {
				putPolicy(t, broker, "policies/"+vhost+"/"+topic, "^"+topic+"$", 1, map[string]int{"expires": 3_600_000})
			}

			causes := []string{`"all"`, `"crm"`, `"pay"`, `"ship"`}
			e.expectVerdict(false, causes)
		})
	}
}

const routedByPolicies = `
variable "kept" { default = 40 }
locals { kept = toset(slice(sort(local.names), 0, var.kept)) }
resource "redeliver_rabbitmq_dead_letter_queue" "shared" {
  vhost      = "VHOST"
  convention = "custom"
  name       = "failed"
  queue_type = "classic"
}
resource "redeliver_rabbitmq_topic" "all" {
  for_each             = local.kept
  vhost                = "VHOST"
  convention           = "custom"
  name                 = each.key
  queue_type           = "classic"
  allow_message_loss   = true
  acknowledge_warnings = ["in_place_on_classic"]
}
resource "redeliver_rabbitmq_policy" "all" {
  for_each   = local.kept
  vhost      = "VHOST"
  name       = each.key
  pattern    = "^${each.key}$"
  definition = { dead-letter-exchange = "", dead-letter-routing-key = redeliver_rabbitmq_dead_letter_queue.shared.name }
}`

// A policy's delete would discard its queue's dead letters, unless the same plan destroys that queue.
func TestTopicsAreRemovedWithTheirPolicies(t *testing.T) {
	t.Parallel()
	e := newEstate(t, "rabbitmq")
	broker := rmqtest.Shared(t)
	vhost := rmqtest.VHost(t, broker)
	config := strings.ReplaceAll(routedByPolicies, "VHOST", vhost)

	e.configureMany(config)
	e.Apply()
	e.expectVerdict(true, nil, "-var=kept=2")

	t.Log("the policies alone")
	withoutPolicies, _, _ := strings.Cut(config, `resource "redeliver_rabbitmq_policy"`)
	e.configureMany(withoutPolicies)
	e.expectVerdict(false, []string{"The change of a policy loses messages"})

	e.configureMany(config)
	e.Apply("-var=kept=2")

	var policies []struct{ Name string }
	_, answer := rmqtest.Request(t, broker, http.MethodGet, "/api/policies/"+vhost, nil)
	testkit.Must(t, json.Unmarshal(answer, &policies))
	if len(policies) != 2 {
		t.Errorf("the policies %v are left, want two", policies)
	}
}

const latePolicy = `
resource "redeliver_rabbitmq_dead_letter_queue" "first" {
  vhost = "VHOST"
  topic = "NAME"
}
resource "redeliver_rabbitmq_topic" "first" {
  vhost             = "VHOST"
  name              = "NAME"
  dead_letter_queue = redeliver_rabbitmq_dead_letter_queue.first.name
}
resource "redeliver_rabbitmq_hold_ladder" "first" {
  vhost  = "VHOST"
  topic  = redeliver_rabbitmq_topic.first.name
  delays = ["1h"]
}
resource "redeliver_rabbitmq_policy" "second" {
  vhost      = "VHOST"
  name       = "hurry"
  pattern    = "-hold-"
  definition = { message-ttl = 1000 }
  depends_on = [redeliver_rabbitmq_hold_ladder.first]
}`

func TestAPolicyThatIsPlannedLastIsJudgedToo(t *testing.T) {
	t.Parallel()
	e := newEstate(t, "rabbitmq")
	config := strings.ReplaceAll(latePolicy, "VHOST", rmqtest.VHost(t, rmqtest.Shared(t)))

	e.configureMany(config)
	if v := e.verdict(); v.hasPassed || !strings.Contains(v.details, "wait 1s instead of 1h") {
		t.Errorf("the plan passes: %t, and says:\n%s", v.hasPassed, v.details)
	}

	e.configureMany(strings.Replace(config, "-hold-", "^logs", 1))
	e.expectVerdict(true, nil)
}
