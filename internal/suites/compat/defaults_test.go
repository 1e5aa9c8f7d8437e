package compat_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

// storedTopic has the attributes of a topic's state that new topics get other defaults for.
type storedTopic struct {
	Retention       string `json:"retention"`
	DeadLetterQueue string `json:"dead_letter_queue"`
	DeadLetterVia   string `json:"dead_letter_via"`
	Manifest        string `json:"manifest"`
}

// keepDefaults makes a workspace create its topics as the release did, without today's defaults for new topics.
func (r release) keepDefaults(t *testing.T, name string, c *tftest.CLI) {
	t.Helper()
	if r.updating() {
		return
	}

	var state struct {
		Resources []struct {
			Mode, Type, Name string
			Instances        []struct{ Attributes json.RawMessage }
		}
	}
	testkit.Must(t, json.Unmarshal(read(t, r.fixture(name, "state.json")), &state))

	var overrides strings.Builder
	for _, resource := range state.Resources {
		isTopic := resource.Type == "redeliver_sqs_topic" || resource.Type == "redeliver_rabbitmq_topic"
		if !isTopic || resource.Mode != "managed" {
			continue
		}

		var topic storedTopic
		testkit.Must(t, json.Unmarshal(resource.Instances[0].Attributes, &topic))
		fmt.Fprintf(&overrides, "resource %q %q {\n%s}\n", resource.Type, resource.Name, topic.oldDefaults(resource.Type))
	}
	c.Write("defaults_override.tf", overrides.String())
}

// oldDefaults returns the HCL that states the values which the topic got by default.
func (s storedTopic) oldDefaults(resourceType string) (hcl string) {
	isSQS := resourceType == "redeliver_sqs_topic"
	if isSQS && s.Retention == "" {
		hcl += "retention = \"4d\"\n"
	}

	switch {
	case s.DeadLetterQueue == "" || s.DeadLetterVia != "":
	case isSQS:
		hcl += "dead_letter_via = \"redrive\"\n"
	case strings.Contains(s.Manifest, `"final": "broker"`):
		hcl += "dead_letter_via = \"reject\"\n"
	}
	return hcl
}
