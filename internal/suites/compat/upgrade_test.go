package compat_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/rabbitmq/amqp091-go"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/kafkatest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

// defaultedAttributes are the attributes that differ if a release lacked today's defaults, by resource type.
var defaultedAttributes = map[string][]string{
	"redeliver_rabbitmq_topic": {"dead_letter_via", "park", "manifest"},
	"redeliver_redis_topic":    {"permissions"},
	"redeliver_sqs_topic":      {"dead_letter_via", "retention", "attributes", "manifest"},
}

// applyDefaults applies today's defaults to the state of a release that lacked them. That may only update
// resources in place, and only in [defaultedAttributes].
func (r release) applyDefaults(t *testing.T, c *tftest.CLI) {
	t.Helper()
	if r.since(r959184a0) {
		return
	}

	if out, err := c.Try("plan", "-no-color", "-out=defaults"); err != nil {
		keepRedrive(t, c, out)
		c.Plan("-out=defaults")
	}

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
		if resource.Type == "redeliver_sqs_topic" {
			r.checkOnlyRetentionRises(t, change.Before["attributes"], change.After["attributes"])
		}
	}
	c.Must("apply", "defaults")
}

// keepRedrive takes the upgrade step for each SQS topic whose maxReceiveCount a plan has refused to raise.
func keepRedrive(t *testing.T, c *tftest.CLI, refusal string) {
	t.Helper()
	tftest.Expect(t, refusal, "would raise maxReceiveCount")

	var overrides strings.Builder
	refused := regexp.MustCompile(`would raise maxReceiveCount\s+with redeliver_sqs_topic\.(\w+),`)
	for _, match := range refused.FindAllStringSubmatch(refusal, -1) {
		fmt.Fprintf(&overrides, "resource \"redeliver_sqs_topic\" %q { dead_letter_via = \"redrive\" }\n", match[1])
	}
	c.Write("upgrade_override.tf", overrides.String())
}

func (r release) checkOnlyRetentionRises(t *testing.T, before, after json.RawMessage) {
	t.Helper()
	var old, planned sqstopology.Attributes
	testkit.Must(t, json.Unmarshal(before, &old))
	testkit.Must(t, json.Unmarshal(after, &planned))

	isShortened := planned.Retention() < old.Retention()
	planned[sqstopology.AttrRetention] = old[sqstopology.AttrRetention]
	if isShortened || !maps.Equal(old, planned) {
		r.broken(t, "today's defaults change an SQS queue from %s to %s", before, after)
	}
}

// checkWithdrawnLimit gives a work topic the limit on old timestamps that the release set. The plan on the release's
// state must remove it, and do nothing else.
func (r release) checkWithdrawnLimit(t *testing.T, cluster *kafkatest.Cluster, env []string) {
	t.Helper()
	_, adm := cluster.Admin(t)
	limit := []kadm.AlterConfig{{Name: kafkatopology.AgeLimit, Value: new("518400000")}}
	_, err := adm.AlterTopicConfigs(t.Context(), limit, "orders")
	testkit.Must(t, err)
	cluster.Sync(t)

	c := r.newWorkspace(t, "kafka", env)
	c.Write("terraform.tfstate", string(read(t, r.fixture("kafka", "state.json"))))
	out := c.Plan("-out=removal")
	tftest.Expect(t, out, kafkatopology.AgeLimit, `"518400000" -> null`, "0 to add, 1 to change, 0 to destroy")
	tftest.ExpectNot(t, out, "differs from the configuration")

	c.Write("plan.json", c.Must("show", "-json", "removal"))
	summary, err := cli(t, nil, "plan", "summary", filepath.Join(c.Dir, "plan.json")).CombinedOutput()
	testkit.Must(t, err)
	tftest.Expect(t, string(summary), kafkatopology.AgeLimit)
	tftest.ExpectNot(t, strings.ToLower(string(summary)), "drift", "outside")

	c.Must("apply", "removal")
	c.Plan("-detailed-exitcode")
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
