package nats_test

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/suites/driftsearch"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testproc"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

type (
	change = driftsearch.Change[*broker]
	step   = driftsearch.Step[*broker]
	topic  = driftsearch.Topic
)

func TestMain(m *testing.M) {
	testtier.OnServers()
	os.Exit(tftest.Main(m))
}

func TestDrift(t *testing.T) {
	t.Parallel()
	testtier.Require(t, testtier.Server) // before it downloads the server's source

	const isInternal = "only the server sets it, for a mirror or a source"
	driftsearch.Run(t, driftsearch.Driver[*broker]{
		Name: "NATS", Open: open, Resources: resources(""), Sample: 20,
		Settings: serverSettings(t),
		Exempt: map[string]string{
			"stream name":           "another name is another stream",
			"consumer name":         "another name is another consumer",
			"consumer durable_name": "another name is another consumer",
			"consumer direct":       isInternal,
			"consumer sourcing":     isInternal,
		},
		Changes: slices.Concat(streamChanges(), permanentChanges(), consumerChanges(), deletions(), neighbours(),
			failureQueueChanges(), existingStreamChanges(), importedChanges(), clusterChanges(), mirrorChanges()),
	})
}

// serverSettings reads the settings in the source of the tests' server, because its API omits those that are unset.
func serverSettings(t *testing.T) (settings []string) {
	download := exec.Command("go", "mod", "download", "-json", "github.com/nats-io/nats-server/v2")
	download.Dir = filepath.Join(testproc.Root(), "tools", "nats-server")
	download.Env = append(os.Environ(), "GOWORK=off", "GOFLAGS=")
	out, err := download.Output()
	testkit.Must(t, err)

	var module struct{ Dir string }
	testkit.Must(t, json.Unmarshal(out, &module))

	for object, name := range map[string]string{"stream": "StreamConfig", "consumer": "ConsumerConfig"} {
		source, err := os.ReadFile(filepath.Join(module.Dir, "server", object+".go"))
		testkit.Must(t, err)

		_, fields, found := strings.Cut(string(source), "\ntype "+name+" struct {")
		if !found {
			t.Fatalf("%s.go has no type %s", object, name)
		}
		fields, _, _ = strings.Cut(fields, "\n}")
		for _, match := range regexp.MustCompile(`json:"(\w+)`).FindAllStringSubmatch(fields, -1) {
			settings = append(settings, object+" "+match[1])
		}
	}
	return settings
}

// resources returns a topic with these lines, and its dead-letter queue.
func resources(lines string) string {
	return `resource "redeliver_nats_dead_letter_queue" "NAME" {
  topic = "NAME"
}
` + topicResource("dead_letter_queue = redeliver_nats_dead_letter_queue.NAME.name\n"+lines)
}

func topicResource(lines string) string {
	return `resource "redeliver_nats_topic" "NAME" {
  name  = "NAME"
  retry = { max_retries = 1, delays = ["10s"] }
` + lines + "\n}\n"
}

// configure adds a line to each resource of the topic.
func configure(line string) step {
	return func(_ *testing.T, _ *broker, topic *topic) {
		label := topic.Name + "\" {\n"
		topic.Resources = strings.ReplaceAll(topic.Resources, label, label+line+"\n")
	}
}

func steps(all ...step) step {
	return func(t *testing.T, b *broker, topic *topic) {
		for _, s := range all {
			s(t, b, topic)
		}
	}
}
