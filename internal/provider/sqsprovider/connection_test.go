package sqsprovider_test

import (
	"fmt"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/awstest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

// TestSQSCopiedBlock: the settings of hashicorp/aws choose and restrict the account.
func TestSQSCopiedBlock(t *testing.T) {
	b := setupSQS(t)
	server := awstest.Start(t)
	config := func(more string) string {
		return fmt.Sprintf(`
provider "redeliver" {
  sqs = {
    region                      = %q
    endpoints                   = [{ sqs = %q, s3 = "unused" }, { sts = %q }]
    use_fips_endpoint           = true
    retry_mode                  = "adaptive"
    skip_credentials_validation = true
    skip_metadata_api_check     = true
    %s
  }
}
resource "redeliver_sqs_dead_letter_queue" "orders" { topic = %q }
`, b.service.Region(), b.service.Endpoint(), server.URL, more, b.topic)
	}

	c := b.commandLine(config(`
    allowed_account_ids = ["000000000000"]
    assume_role_with_web_identity = {
      role_arn = "arn:aws:iam::111111111111:role/ci", web_identity_token = "hunter2", policy_arns = ["first"]
    }
    assume_role = {
      role_arn = "arn:aws:iam::000000000000:role/deploy", duration = "1h", source_identity = "ann"
      tags = { team = "shop" }, transitive_tag_keys = ["team"], policy_arns = ["second"], policy = "{}"
    }`))
	c.Setenv(awstest.Env(t, tftest.ForbiddenServer(t).URL)...)
	tftest.ExpectNot(t, c.Apply()+c.Read("terraform.tfstate"), "hunter2", "is ignored")
	server.Expect(t, "WebIdentityToken=hunter2", "arn=first")
	server.Expect(t, "Credential=ROLE", "DurationSeconds=3600", "SourceIdentity=ann", "Value=shop", "arn=second",
		"TransitiveTagKeys.member.1=team", "Policy={}")

	c.Configure(config(`profile = "keys", forbidden_account_ids = ["111111111111"], allowed_account_ids = []`))
	tftest.Expect(t, c.Plan(), "No changes")

	// A variable may turn the role off. A misspelled role_arn is null too, so only "" is silent.
	c.Configure(config(`profile = "keys", assume_role = { role_arn = null, duration = "1h" }`))
	tftest.Expect(t, c.Plan(), "No changes", "sqs.assume_role is ignored")
	c.Configure(config(`profile = "keys", assume_role = { role_arn = "" }`))
	tftest.ExpectNot(t, c.Plan(), "is ignored")

	c.Write("token", "hunter2")
	c.Write("profiles", awstest.Profiles+"[default]\nrole_arn = arn:aws:iam::222222222222:role/x\nsource_profile = keys")
	for want, more := range map[string]string{
		"is not in allowed_account_ids": `profile = "keys", allowed_account_ids = ["111111111111"]`,
		"is in forbidden_account_ids":   `profile = "keys", forbidden_account_ids = ["000000000000"]`,
		"of account 222222222222":       `shared_config_files = ["profiles"]`,
		`duration is "1"`:               `assume_role = { role_arn = "x", duration = 1 }`,
		"of account 111111111111": `assume_role_with_web_identity = [{
      role_arn = "arn:aws:iam::111111111111:role/ci", web_identity_token_file = "token" }]`,
	} {
		c.Configure(config(more))
		tftest.Expect(t, c.PlanFails(), want)
	}
}

// TestSQSCopiedKeysInVariables: other providers' keys plan in any form, and only lost ones are warned of.
func TestSQSCopiedKeysInVariables(t *testing.T) {
	b := setupSQS(t)
	config := `
variable "texts" {
  type    = map(any)
  default = { insecure = "false", servers = "hunter2" }
}
variable "typed" {
  type = object({
    endpoints         = optional(map(string), {})
    bootstrap_servers = optional(list(string), ["hunter2"])
    tls               = optional(set(object({ ca_file = string })), [{ ca_file = "hunter2" }])
    user              = optional(string)

    assume_role_with_web_identity = optional(list(object({ role_arn = string })))
  })
  default   = {}
  sensitive = true
}
variable "none" {
  type    = object({ servers = string, endpoints = map(string) })
  default = null
}
resource "terraform_data" "later" { input = { servers = "hunter2" } }
`
	for alias, value := range map[string]string{
		"texts": "var.texts", "typed": "var.typed", "none": "var.none", "later": "terraform_data.later.output",
	} {
		config += fmt.Sprintf(`
provider "redeliver" {
  alias    = %[1]q
  sqs      = %[2]s
  nats     = %[2]s
  kafka    = { bootstrap_servers = var.typed.bootstrap_servers, tls_enabled = false }
  rabbitmq = { endpoint = "hunter2", proxy = "hunter2", http_proxy = "http://127.0.0.1:1" }
}
resource "redeliver_sqs_dead_letter_queue" %[1]q {
  provider = redeliver.%[1]s
  topic    = "%[3]s-%[1]s"
}
`, alias, value, b.topic)
	}

	c := b.commandLine(config)
	c.Setenv(awstest.Env(t, awstest.Start(t).URL)...)
	c.Setenv("AWS_PROFILE=keys", "AWS_REGION="+b.service.Region(), "AWS_ENDPOINT_URL_SQS="+b.service.Endpoint())

	out := c.Plan()
	tftest.Expect(t, out, "5 to add", "Rename it to `url`")
	for _, key := range []string{"nats.servers", "nats.tls", "kafka.bootstrap_servers", "rabbitmq.endpoint"} {
		tftest.Expect(t, out, key+" is ignored")
	}
	tftest.ExpectNot(t, out, "kafka.tls_enabled", "nats.user", "rabbitmq.proxy")
}
