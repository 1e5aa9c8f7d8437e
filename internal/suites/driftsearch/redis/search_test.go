package redis_test

import (
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/suites/driftsearch"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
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
	driftsearch.Run(t, driftsearch.Driver[*broker]{
		Name: "Redis", Open: open, Resources: resources(""), Sample: 15,
		Settings: serverSettings(t), Exempt: exemptions(),
		Changes: slices.Concat(keyChanges(work), keyChanges(dlq), entryChanges(), groupChanges(),
			foreignStreamChanges(),
			importedChanges(), serverChanges()),
	})
}

// serverSettings lists the commands that write a stream or any key, because a stream has no settings of its own. It
// adds the server's settings for memory, persistence and streams.
func serverSettings(t *testing.T) []string {
	conn := open(t).conn
	commands := func(category string) []string {
		names, err := conn.Do(t.Context(), "ACL", "CAT", category).StringSlice()
		testkit.Must(t, err)
		return names
	}

	writes := commands("write")
	settings := slices.DeleteFunc(append(commands("stream"), commands("keyspace")...), func(name string) bool {
		return !slices.Contains(writes, name)
	})

	for _, pattern := range []string{"maxmemory*", "append*", "save", "stream-*", "min-replicas-*"} {
		values, err := conn.ConfigGet(t.Context(), pattern).Result()
		testkit.Must(t, err)
		settings = slices.AppendSeq(settings, maps.Keys(values))
	}
	return settings
}

func exemptions() map[string]string {
	exempt := map[string]string{}
	for reason, names := range map[string]string{
		"it acts like DEL or COPY":               "flushall swapdb migrate restore restore-asking trimslots sflush",
		"it acts like XDEL or XCLAIM":            "xdelex xackdel xnack",
		"Redis 8 adds it for idempotent XADDs":   "xcfgset xidmprecord stream-idmp-duration stream-idmp-maxsize",
		"it cannot change while the server runs": "appendfilename appenddirname",
		"it only tunes another setting":          "maxmemory-samples maxmemory-eviction-tenacity",
		"clients see an error, and lose nothing": "maxmemory-clients min-replicas-to-write min-replicas-max-lag",
	} {
		for name := range strings.FieldsSeq(names) {
			exempt[name] = reason
		}
	}
	return exempt
}

// resources returns a topic with these lines, and its dead-letter queue.
func resources(lines string) string {
	return `resource "redeliver_redis_dead_letter_queue" "NAME" { topic = "NAME" }` + "\n" +
		topicResource("dead_letter_queue = redeliver_redis_dead_letter_queue.NAME.name\n"+lines)
}

func topicResource(lines string) string {
	return `resource "redeliver_redis_topic" "NAME" {
  name  = "NAME"
  group = "redeliver"
  retry = { delays = ["30s"] }
` + lines + "\n}\n"
}
