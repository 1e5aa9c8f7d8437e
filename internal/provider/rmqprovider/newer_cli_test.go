package provider

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
)

// envNewerTerraform names a terraform of 1.14 or later, where the one that the other tests drive is older.
const envNewerTerraform = "REDELIVER_TEST_NEWER_TERRAFORM"

// newer has the command line be one that knows queries and actions, or skips the test.
func (c *commandLine) newer() *commandLine {
	c.b.t.Helper()
	if bin := os.Getenv(envNewerTerraform); bin != "" {
		c.bin = bin
	} else if _, err := c.try("query", "-help"); err != nil {
		c.b.t.Skipf("this command line knows neither queries nor actions: name terraform 1.14 or later in %s", envNewerTerraform)
	}
	return c
}

func TestActionIsInvoked(t *testing.T) {
	c := exampleLine(t, filepath.Join(examplesDir, "actions", "redeliver_rabbitmq_replay", "action.tf"))
	c.apply()
	c.b.sendTo("", "orders-dlq", 0, 20)
	expect(t, c.apply("-invoke=action.redeliver_rabbitmq_replay.orders"), "20 found, 20 moved")
	c.b.holdsEach("orders", 20)
	rmqtest.WaitDepth(t, c.b.broker, c.b.vhost, "orders-dlq", 0)
}

// importsWhatItFinds queries lists with one configuration, and imports by the identities and resources that terraform writes.
func (c *commandLine) importsWhatItFinds(want int, config string, resources ...string) {
	c.b.t.Helper()
	var lists strings.Builder
	for _, name := range resources {
		fmt.Fprintf(&lists, "list %q \"all\" {\n  provider = redeliver\n  config {\n%s\n  }\n}\n", name, config)
	}
	c.write("all.tfquery.hcl", lists.String())
	c.must("query", "-no-color", "-generate-config-out=found.tf")
	expect(c.b.t, c.apply(), fmt.Sprintf("%d imported, 0 added, 0 changed, 0 destroyed", want))
	c.plan("-detailed-exitcode")
}

func TestQueryPlansClean(t *testing.T) {
	b := setup(t)
	finder := b.commandLine(b.provider).newer()
	b.commandLine(b.provider + orders(`bindings = [{ exchange = "amq.topic", routing_key = "order.*" }]`)).apply()
	finder.importsWhatItFinds(5, "", "redeliver_rabbitmq_topic", "redeliver_rabbitmq_hold_ladder",
		"redeliver_rabbitmq_dead_letter_queue", "redeliver_rabbitmq_parked_queue", "redeliver_rabbitmq_exchange")
}

func TestSQSQueryPlansClean(t *testing.T) {
	b := setupSQS(t)
	finder := b.commandLine(b.provider).newer()
	b.commandLine(b.config(sqsOrders(""))).apply()
	finder.importsWhatItFinds(3, fmt.Sprintf("name_prefix = %q", b.topic), "redeliver_sqs_topic", "redeliver_sqs_dead_letter_queue", "redeliver_sqs_parked_queue")
}
