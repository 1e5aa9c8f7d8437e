package compat_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

// keepSQSDefaults makes a workspace create its SQS topics as the release did, without today's defaults for new topics.
func (r release) keepSQSDefaults(t *testing.T, name string, c *tftest.CLI) {
	t.Helper()
	if name != "sqs" || r.updating() {
		return
	}

	var state struct {
		Resources []struct {
			Type, Name string
			Instances  []struct {
				Attributes struct {
					Retention       string `json:"retention"`
					DeadLetterQueue string `json:"dead_letter_queue"`
					DeadLetterVia   string `json:"dead_letter_via"`
				}
			}
		}
	}
	testkit.Must(t, json.Unmarshal(read(t, r.fixture(name, "state.json")), &state))

	var overrides strings.Builder
	for _, resource := range state.Resources {
		if resource.Type != "redeliver_sqs_topic" {
			continue
		}

		topic := resource.Instances[0].Attributes
		fmt.Fprintf(&overrides, "resource %q %q {\n", resource.Type, resource.Name)
		if topic.Retention == "" {
			overrides.WriteString("retention = \"4d\"\n")
		}
		if topic.DeadLetterQueue != "" && topic.DeadLetterVia == "" {
			overrides.WriteString("dead_letter_via = \"redrive\"\n")
		}
		overrides.WriteString("}\n")
	}
	c.Write("defaults_override.tf", overrides.String())
}
