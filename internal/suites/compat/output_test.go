package compat_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

// TestOfflineOutput is about the commands that ask no broker.
func TestOfflineOutput(t *testing.T) {
	testtier.Slow(t)
	t.Parallel()
	const cluster = "arn:aws:kafka:us-east-1:000000000000:cluster/shop/0a1b2c3d-0000-0000-0000-000000000000-1"
	commands := [][]string{
		{"version"},
		{"audit", "--definitions", latest.fixture("definitions.json")},
		{"permissions", "--role", "consumer", "--msk-cluster", cluster, latest.manifest("kafka", "payments")},
		{"verify", "--no-such-flag"},
		{"verify", "no-such-file.json"},
	}

	for _, broker := range []string{"rabbitmq", "sqs", "nats", "redis", "kafka"} {
		topic := latest.manifest(broker, "payments")
		paused := latest.manifest(broker, "paused")
		commands = append(commands, [][]string{
			{"manifest", "show", topic},
			{"manifest", "show", paused},
			{"manifest", "digest", paused},
			{"manifest", "validate", topic, "api_test.go"},
			{"manifest", "diff", topic, topic},
			{"manifest", "diff", topic, latest.manifest(broker, "billing")},
			{"permissions", "--role", "consumer", topic},
			{"plan-schedule", topic},
			{"graph", topic},
		}...)
	}
	checkOutput(t, "offline.txt", nil, commands)
}

// checkRabbitMQOutput is about the commands on dead letters that have every AMQP property.
func checkRabbitMQOutput(t *testing.T, broker *rmqtest.Broker, vhost string, env []string) {
	t.Helper()
	r := ca66f50
	dead := amqp091.Publishing{
		DeliveryMode: amqp091.Persistent, Body: []byte(`{"order":1}`), MessageId: "m-1", Type: "order", ContentType: "application/json",
		CorrelationId: "c-1", AppId: "shop", Timestamp: time.Unix(1767323045, 0),
		Headers: amqp091.Table{"x-redeliver-error": "boom", "x-redeliver-retry-count": int64(3), "x-redeliver-first-seen": int64(1767323045000)},
	}
	text := dead
	text.Body, text.ContentType = []byte("order"), "text/plain"
	orders := r.manifest("rabbitmq", "orders")
	rmqtest.Publish(t, broker, vhost, "", "orders-dlq", dead, text, dead, dead)
	rmqtest.Publish(t, broker, vhost, "", "orders-parked", dead, text, dead)
	commands := [][]string{
		{"verify", r.manifest("rabbitmq", "invoices")},
		{"status", r.manifest("rabbitmq", "invoices")},
		{"import-config", "--vhost", vhost},
	}
	for _, kind := range []string{"dlq", "parked"} {
		commands = append(commands, [][]string{
			{kind, "list", orders},
			{kind, "inspect", orders},
			{kind, "replay", orders, "--dry-run"},
			{kind, "replay", orders, "--limit", "1"},
			{kind, "move", orders, "--to", "invoices-dlq", "--limit", "1"},
			{kind, "purge", orders, "--yes"},
		}...)
	}
	waitForStatus(t, env, r.manifest("rabbitmq", "invoices"))
	checkOutput(t, "rabbitmq-properties.txt", env, commands)
}

// cli is the command redeliver.
func cli(t *testing.T, env []string, args ...string) *exec.Cmd {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), tftest.CommandBinary(t), args...)
	cmd.Env = append(environment(), env...)
	return cmd
}

// mustRun runs the command redeliver, which must succeed.
func mustRun(t *testing.T, env []string, args ...string) {
	t.Helper()
	if out, err := cli(t, env, args...).CombinedOutput(); err != nil {
		t.Fatalf("redeliver %q: %v\n%s", args, err, out)
	}
}

// waitForStatus waits until a topic is healthy: a new RabbitMQ queue has no counts for some seconds.
func waitForStatus(t *testing.T, env []string, manifest string) {
	t.Helper()
	testkit.WaitFor(t, func() (bool, string) {
		out, err := cli(t, env, "status", manifest).CombinedOutput()
		return err == nil, string(out)
	})
}

var releaseDirectory = regexp.MustCompile(`testdata/\w+/`)

// checkOutput compares the exit code and the JSON keys of commands with a list. A key that is new is an addition.
func checkOutput(t *testing.T, list string, env []string, commands [][]string) {
	t.Helper()
	var now []string
	for _, args := range commands {
		cmd := cli(t, env, append(args, "--output", "json")...)
		var stdout, stderr bytes.Buffer
		cmd.Stdout, cmd.Stderr = &stdout, &stderr
		var exit *exec.ExitError
		if err := cmd.Run(); err != nil && !errors.As(err, &exit) {
			t.Fatal(err)
		}
		name := releaseDirectory.ReplaceAllString(strings.Join(args, " "), "")
		for _, arg := range args {
			if filepath.IsAbs(arg) { // a temporary file
				name = strings.ReplaceAll(name, arg, filepath.Base(arg))
			} else if strings.HasPrefix(arg, "http://") {
				name = strings.ReplaceAll(name, arg, "URL")
			}
		}
		now = append(now, fmt.Sprintf("%s: exit code %d", name, cmd.ProcessState.ExitCode()))
		if exit != nil {
			t.Logf("%s: %v\n%s%s", name, exit, &stdout, &stderr)
		}
		printed := stdout.Bytes()
		if len(printed) == 0 { // the error is the last line
			lines := bytes.Split(bytes.TrimSpace(stderr.Bytes()), []byte("\n"))
			printed = lines[len(lines)-1]
		}
		var value any
		if err := json.Unmarshal(printed, &value); err != nil {
			t.Fatalf("%s printed no JSON: %v\n%s\n%s", name, err, &stdout, &stderr)
		}
		keys := map[string]bool{}
		jsonKeys(value, "", keys)
		for _, key := range slices.Sorted(maps.Keys(keys)) {
			now = append(now, name+": "+key)
		}
	}

	var differences []string
	failed := "\n"
	for _, line := range latest.pinned(t, now, "output", list) {
		if strings.HasPrefix(line, failed) {
			continue // another exit code says enough
		}
		key, isNothing := strings.CutSuffix(line, isNull)
		key, _, _ = strings.Cut(key, " is a ")
		if !slices.ContainsFunc(now, func(has string) bool {
			return has == line || has == key+isNull || isNothing && strings.HasPrefix(has, key)
		}) {
			differences = append(differences, "no "+line)
			if command, _, isCode := strings.Cut(line, ": exit code "); isCode {
				failed = command + ": "
			}
		}
	}
	expectListed(t, list, differences)
}

// isNull is said of a value that the broker's statistics do not have yet.
const isNull = " is null"

// statistical are keys that come and go with the broker's statistics, and texts that do.
var statistical = []string{"in_per_second", "out_per_second", "acked_per_second", "handed_out", "notes"}

// jsonKeys collects the paths of all values with their types.
func jsonKeys(value any, path string, keys map[string]bool) {
	switch value := value.(type) {
	case nil:
		keys[path+isNull] = true
	case map[string]any:
		for key, inner := range value {
			if !slices.Contains(statistical, key) {
				jsonKeys(inner, path+"."+key, keys)
			}
		}
	case []any:
		keys[path+" is a list"] = true
		for _, inner := range value {
			jsonKeys(inner, path+"[]", keys)
		}
	case float64:
		keys[path+" is a number"] = true
	default:
		keys[fmt.Sprintf("%s is a %T", path, value)] = true
	}
}
