package provider_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

const modulesDir = "../../modules"

// TestModules runs terraform test in a copy of each module.
func TestModules(t *testing.T) {
	t.Parallel()
	for module, open := range map[string]func(*testing.T) *tftest.CLI{
		"sqs-topic": func(t *testing.T) *tftest.CLI { return sqsExampleLine(t, "") },
		"rabbitmq-topic": func(t *testing.T) *tftest.CLI {
			c := rabbitMQExampleLine(t, "")
			// The module must default to the provider's vhost.
			c.Env = slices.DeleteFunc(c.Env, func(v string) bool { return strings.HasPrefix(v, "TF_VAR_") })
			c.Setenv()
			return c
		},
	} {
		t.Run(module, func(t *testing.T) {
			c := open(t)
			if err := os.Remove(filepath.Join(c.Dir, "main.tf")); err != nil {
				t.Fatal(err)
			}
			c.Copy(filepath.Join(modulesDir, module), ".")
			out := c.Must("test", "-no-color")
			tftest.Expect(t, out, "Success!")
			tftest.ExpectNot(t, out, "Success! 0 passed")
		})
	}
}
