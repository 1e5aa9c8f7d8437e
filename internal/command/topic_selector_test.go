package command_test

import (
	"strings"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
)

func TestChoosingAConsumerGroup(t *testing.T) {
	names := topology.Names{Topic: "events"}
	retry := topology.RetryPolicy{MaxRetries: 1, Delays: []time.Duration{time.Second}}

	for name, manifestOf := range map[string]func(group string) (topology.Manifest, error){
		"Kafka's consumer_group": func(group string) (topology.Manifest, error) {
			id := kafkatopology.Identity{Names: topology.Names{Topic: "events", ConsumerGroup: group}, GroupID: "x" + group}
			return kafkatopology.Spec{Identity: id, Retry: retry, DeadLetterQueue: group + "-dlq"}.Manifest()
		},
		"Kafka's group id": func(group string) (topology.Manifest, error) {
			id := kafkatopology.Identity{Names: names, GroupID: group}
			return kafkatopology.Spec{Identity: id, Retry: retry, DeadLetterQueue: group + "-dlq"}.Manifest()
		},
		"Redis": func(group string) (topology.Manifest, error) {
			id := redistopology.Identity{Names: names, ExistingStream: "log"}
			return redistopology.Spec{Identity: id, Group: group, Retry: retry, DeadLetterQueue: group + "-dlq"}.Manifest()
		},
		"NATS": func(group string) (topology.Manifest, error) {
			return natstopology.Spec{
				Names: names, ExistingStream: "log", Consumer: group, Retry: retry, DeadLetterQueue: group + "-dlq",
			}.Manifest()
		},
	} {
		t.Run(name, func(t *testing.T) {
			b := offline(t)
			for _, group := range []string{"audit", "billing"} {
				b.write(group+".json", must(manifestOf(group))(t).Encode())
			}

			b.run("manifest", "show", "./", "--topic", "events").exits(0).says("audit-dlq", "billing-dlq")
			b.run("manifest", "show", "./", "--consumer-group", "audit").exits(0).says("audit-dlq").lacks("billing")
			b.run("dlq", "purge", "./", "--topic", "events").exits(2).
				says("--consumer-group audit", "--consumer-group billing")
			b.run("manifest", "show", "./", "--topic", "mails", "--consumer-group", "audit").exits(2).
				says(`--topic "mails" --consumer-group "audit" matches no manifest`)
			b.run("manifest", "show", "./", "--consumer-group", "").exits(2).says("would select every group")
			b.run("dlq", "replay", "--nats", "--all-topics", "--consumer-group", "audit").exits(2).
				says("pass the manifests")

			diagram := b.run("graph", "./").exits(0).out
			if strings.Count(diagram, "publishers") != 1 || strings.Count(diagram, "work queue") != 2 {
				t.Errorf("the diagram does not show one source of two groups:\n%s", diagram)
			}
			boxes, _ := boxesOf(t, b.run("graph", "--format", "svg", "./").exits(0).out)
			checkBoxes(t, boxes)

			// The groups may share a route, so the command gets as far as the next check.
			b.run("consume", "./", "--url=http://127.0.0.1:1", "--workers=0").exits(2).says("--workers")
		})
	}
}
