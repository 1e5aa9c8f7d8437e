package rmqprovider_test

import (
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

// awsAt has everything that the AWS SDK would ask AWS asked there, and nothing of this machine read.
func (c *commandLine) awsAt(url string) {
	for name, value := range map[string]string{
		"AWS_ENDPOINT_URL": url, "AWS_EC2_METADATA_SERVICE_ENDPOINT": url, "AWS_CONTAINER_CREDENTIALS_FULL_URI": url, "HTTP_PROXY": url, "HTTPS_PROXY": url, "NO_PROXY": "127.0.0.1,localhost",
		"AWS_CONFIG_FILE": "/dev/null", "AWS_SHARED_CREDENTIALS_FILE": "/dev/null", "AWS_REGION": "eu-west-1",
	} {
		c.Setenv(name + "=" + value)
	}
}

// TestRabbitMQAlone: a configuration without SQS resources touches AWS in no way, even where the provider is configured for it.
func TestRabbitMQAlone(t *testing.T) {
	b := setup(t)
	server := tftest.ForbiddenServer(t)
	for _, sqs := range []string{"", `sqs = { profile = "nowhere", default_tags = { a = "b" }, assume_role = { role_arn = "arn:aws:iam::111122223333:role/x" } }`} {
		c := b.commandLine(strings.Replace(b.provider, "rabbitmq = {", sqs+"\n  rabbitmq = {", 1) + losing(orders("")))
		c.awsAt(server.URL)
		c.Apply()
		tftest.Expect(t, c.Plan(), "No changes")
		c.Apply("-destroy")
	}
}
