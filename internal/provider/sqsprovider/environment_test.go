package sqsprovider_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/awstest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

func TestSQSTagsOfTheEnvironment(t *testing.T) {
	b := setupSQS(t)
	b.provider = b.block(`default_tags = { team = "shop" }`)
	c := b.commandLine(b.config(sqsDeadLetters(`tags = { stage = "own", backup = "x", scan_day = "x" }`) + `
output "tags" { value = jsonencode(redeliver_sqs_dead_letter_queue.orders.tags_all) }`))
	c.Setenv("TF_AWS_DEFAULT_TAGS_team=runner", "TF_AWS_DEFAULT_TAGS_stage=runner", "TF_AWS_DEFAULT_TAGS_Cost=a=b",
		"TF_AWS_IGNORE_TAGS_KEYS=other, backup", "TF_AWS_IGNORE_TAGS_KEY_PREFIXES=scan_,")

	c.Apply()
	if got := c.Must("output", "-raw", "tags"); !strings.Contains(got, `{"Cost":"a=b","stage":"own","team":"shop"}`) {
		t.Errorf("the tags are %s", got)
	}
	c.Plan("-detailed-exitcode")
}

func TestSQSLoginOfTheEnvironment(t *testing.T) {
	b := setupSQS(t)
	server := awstest.Start(t)
	config := func(more string) string {
		return fmt.Sprintf(`
provider "redeliver" {
  sqs = {
    region   = %q
    endpoint = %q
    %s
  }
}
resource "redeliver_sqs_dead_letter_queue" "orders" { topic = %q }
`, b.service.Region(), b.service.Endpoint(), more, b.topic)
	}

	c := b.commandLine(config(`assume_role_with_web_identity = { role_arn = "arn:aws:iam::000000000000:role/ci" }`))
	c.Setenv(awstest.Env(t, tftest.ForbiddenServer(t).URL)...)
	c.Setenv("AWS_ENDPOINT_URL_STS=", "TF_AWS_STS_ENDPOINT="+server.URL, "TF_AWS_WEB_IDENTITY_TOKEN=hunter2",
		"AWS_USE_FIPS_ENDPOINT=true")
	tftest.ExpectNot(t, c.Apply()+c.Read("terraform.tfstate"), "hunter2")
	server.Expect(t, "WebIdentityToken=hunter2")

	// The advice for a missing role works.
	c.Configure(config(`profile = "keys", assume_role = { role_arn = null, session_name = "ci" }`))
	tftest.Expect(t, c.PlanFails(), `set role_arn = "" for no role`)
	c.Edit("role_arn = null", `role_arn = ""`)
	tftest.Expect(t, c.Plan(), "No changes")
}

func TestSQSRaisedReceivesAreNamed(t *testing.T) {
	const warning = "dead_letter_via raises a queue's maxReceiveCount"
	b := setupSQS(t)
	config := func(more string) string {
		return b.config(sqsDeadLetters("fifo = true") + `
resource "redeliver_sqs_topic" "orders" {
  name               = "TOPIC"
  fifo               = true
  visibility_timeout = "30m"
  dead_letter_queue  = redeliver_sqs_dead_letter_queue.orders.name
  retry              = { max_retries = 5, delays = ["5s"] }
  ` + more + `
}`)
	}
	c := b.commandLine(config(`dead_letter_via = "redrive"`))
	c.Apply()
	id := c.State()["redeliver_sqs_topic.orders"].Values["id"]

	c.Must("state", "rm", "redeliver_sqs_topic.orders")
	c.Configure(config(`dead_letter_via = "send"` + "\nadopt_existing = true"))
	tftest.Expect(t, c.Plan(), warning)

	c.Configure(config(`dead_letter_via = "send"`) +
		fmt.Sprintf("\nimport {\nto = redeliver_sqs_topic.orders\nid = %q\n}", id))
	tftest.Expect(t, c.Apply(), warning, "block its group for 1d1h", "from 6 to 50", `dead_letter_via = "redrive"`)

	// A topic that has the setting gets no warning, also with more retries.
	tftest.ExpectNot(t, c.Plan("-detailed-exitcode"), warning)
	c.Edit("max_retries = 5", "max_retries = 60")
	tftest.ExpectNot(t, c.Plan(), warning)
}
