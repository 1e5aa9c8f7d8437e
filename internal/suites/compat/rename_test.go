package compat_test

import (
	"encoding/json"
	"errors"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/credentials"
	awssqs "github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/nats-io/nats.go/jetstream"
	goredis "github.com/redis/go-redis/v9"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/brokers"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// queueNotes is the place where a broker keeps the provider's notes about a queue.
type queueNotes interface {
	read(t *testing.T, q topology.ManifestQueue) map[string]string
	replace(t *testing.T, q topology.ManifestQueue, notes map[string]string)
}

// checkRename renames a topic that has a dead letter, and replaces the record of that rename with the release's. A
// replay of all topics must then report the dead letter, which has the former name.
func (r release) checkRename(t *testing.T, broker string, env []string, open opener, notes queueNotes) {
	t.Helper()
	if !r.since(r959184a0) {
		return
	}

	dir := broker + "-renamed"
	c := r.newWorkspace(t, dir, env)
	manifest := filepath.Join(c.Dir, "manifest.json")

	c.Apply("-var=name=before")
	write(t, manifest, []byte(manifestsOf(t, c)["renamed"]))
	publisher, err := open.publisher(t.Context(), load(t, manifest))
	testkit.Must(t, err)
	defer publisher.Close()
	testkit.Must(t, publisher.Publish(t.Context(), redeliver.Outgoing{Body: []byte("failed")}))
	consume(t, open, manifest, 1, redeliver.Reject(errors.New("boom")))

	c.Apply()
	write(t, manifest, []byte(manifestsOf(t, c)["renamed"]))
	renamed, err := brokers.All.Decode(read(t, manifest))
	testkit.Must(t, err)

	if r.updating() {
		text, err := json.MarshalIndent(notes.read(t, renamed.WorkQueue), "", "  ")
		testkit.Must(t, err)
		r.keep(t, append(text, '\n'), dir, "record.json")
		r.keep(t, []byte(c.Read("terraform.tfstate")), dir, "state.json")
	}

	var old map[string]string
	testkit.Must(t, json.Unmarshal(read(t, r.fixture(dir, "record.json")), &old))
	notes.replace(t, renamed.WorkQueue, old)

	out, err := cli(t, env, "dlq", "replay", "--all-topics", manifest, "--yes").CombinedOutput()
	if err == nil || !strings.Contains(string(out), "before its rename") {
		r.broken(t, "their record of a rename on %s is not found: %v\n%s", broker, err, out)
	}

	c.Write("terraform.tfstate", string(read(t, r.fixture(dir, "state.json"))))
	if out, err := c.Try("plan", "-no-color", "-detailed-exitcode"); err != nil {
		r.broken(t, "their state after a rename on %s plans a change: %v\n%s", broker, err, out)
	}
}

// natsMetadata has the notes in a stream's metadata.
type natsMetadata struct{ js jetstream.JetStream }

func (n natsMetadata) config(t *testing.T, q topology.ManifestQueue) jetstream.StreamConfig {
	t.Helper()
	stream, err := n.js.Stream(t.Context(), q.JetStream.Stream)
	testkit.Must(t, err)
	return stream.CachedInfo().Config
}

func (n natsMetadata) read(t *testing.T, q topology.ManifestQueue) map[string]string {
	t.Helper()
	notes := n.config(t, q).Metadata
	maps.DeleteFunc(notes, func(key, _ string) bool { return strings.HasPrefix(key, "_nats.") }) // the server's own
	return notes
}

func (n natsMetadata) replace(t *testing.T, q topology.ManifestQueue, notes map[string]string) {
	t.Helper()
	config := n.config(t, q)
	config.Metadata = notes
	_, err := n.js.UpdateStream(t.Context(), config)
	testkit.Must(t, err)
}

// redisConsumers has the notes in the names of a group's consumers. They have no values.
type redisConsumers struct{ client goredis.UniversalClient }

func (n redisConsumers) read(t *testing.T, q topology.ManifestQueue) map[string]string {
	t.Helper()
	consumers, err := n.client.XInfoConsumers(t.Context(), q.Redis.Stream, q.Redis.Group).Result()
	testkit.Must(t, err)

	notes := map[string]string{}
	for _, consumer := range consumers {
		notes[consumer.Name] = ""
	}
	return notes
}

func (n redisConsumers) replace(t *testing.T, q topology.ManifestQueue, notes map[string]string) {
	t.Helper()
	for name := range n.read(t, q) {
		testkit.Must(t, n.client.XGroupDelConsumer(t.Context(), q.Redis.Stream, q.Redis.Group, name).Err())
	}
	for name := range notes {
		testkit.Must(t, n.client.XGroupCreateConsumer(t.Context(), q.Redis.Stream, q.Redis.Group, name).Err())
	}
}

// sqsTags has the notes in a queue's tags.
type sqsTags struct{ client *awssqs.Client }

func newSQSTags() sqsTags {
	return sqsTags{awssqs.New(awssqs.Options{
		Region:       "us-east-1",
		Credentials:  credentials.NewStaticCredentialsProvider("test", "test", ""),
		BaseEndpoint: new("http://" + sqsAddress),
	})}
}

func (n sqsTags) read(t *testing.T, q topology.ManifestQueue) map[string]string {
	t.Helper()
	out, err := n.client.ListQueueTags(t.Context(), &awssqs.ListQueueTagsInput{QueueUrl: &q.URL})
	testkit.Must(t, err)
	return out.Tags
}

func (n sqsTags) replace(t *testing.T, q topology.ManifestQueue, notes map[string]string) {
	t.Helper()
	keys := slices.Collect(maps.Keys(n.read(t, q)))
	_, err := n.client.UntagQueue(t.Context(), &awssqs.UntagQueueInput{QueueUrl: &q.URL, TagKeys: keys})
	testkit.Must(t, err)

	_, err = n.client.TagQueue(t.Context(), &awssqs.TagQueueInput{QueueUrl: &q.URL, Tags: notes})
	testkit.Must(t, err)
}
