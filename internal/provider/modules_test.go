package provider

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/config"
)

const modulesDir = "../../modules"

// TestModules runs terraform test in a copy of each module.
func TestModules(t *testing.T) {
	t.Parallel()
	for module, open := range map[string]func(*testing.T) *commandLine{
		"sqs-topic": func(t *testing.T) *commandLine {
			c := sqsExampleLine(t, "")
			c.setenv("AWS_ENDPOINT_URL_STS="+c.getenv("AWS_ENDPOINT_URL_SQS"), "AWS_EC2_METADATA_DISABLED=true")
			return c
		},
		"rabbitmq-topic": func(t *testing.T) *commandLine {
			b := setup(t)
			c := b.commandLine("")
			c.setenv(config.EnvName("endpoints")+"="+b.broker.ManagementURL(), config.EnvName("amqp_endpoints")+"="+b.amqpEndpoint(),
				config.EnvName("username")+"="+b.broker.Username(), config.EnvName("password")+"="+b.broker.Password(), config.EnvName("vhost")+"="+b.vhost)
			return c
		},
	} {
		t.Run(module, func(t *testing.T) {
			c := open(t)
			if err := os.Remove(filepath.Join(c.dir, "main.tf")); err != nil {
				t.Fatal(err)
			}
			c.copyModule(module, ".")
			out := c.must("test", "-no-color")
			expect(t, out, "Success!")
			expectNot(t, out, "Success! 0 passed")
		})
	}
}

// copyModule copies a module to a path in the working directory.
func (c *commandLine) copyModule(module, to string) {
	c.b.t.Helper()
	if err := os.CopyFS(filepath.Join(c.dir, to), os.DirFS(filepath.Join(modulesDir, module))); err != nil {
		c.b.t.Fatal(err)
	}
}
