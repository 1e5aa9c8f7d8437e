package compat_test

import (
	"bufio"
	"encoding/json"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
)

// checkActionLog has the web page list the actions in the release's file.
func (r release) checkActionLog(t *testing.T, env []string) {
	t.Helper()
	if r == latest {
		checkNewActions(t, env)
	}

	file := filepath.Join(t.TempDir(), "actions.jsonl")
	write(t, file, read(t, r.fixture("actions.jsonl")))
	listed := listActions(t, env, r.manifest("rabbitmq", "payments"), file)
	for _, line := range missing(r.pinned(t, listed, "listed-actions.txt"), listed) {
		r.broken(t, "the web page does not list their action %q, but %q", line, listed)
	}
}

// checkNewActions runs each action on the topic "payments" of RabbitMQ, which is the broker that fills every key. The
// lines must have the release's keys and values.
func checkNewActions(t *testing.T, env []string) {
	t.Helper()
	topic := latest.manifest("rabbitmq", "payments")
	exported := latest.fixture("rabbitmq", "dead-letters.jsonl")
	file := filepath.Join(t.TempDir(), "actions.jsonl")
	commands := [][]string{
		{"dlq", "import", topic, exported},
		{"dlq", "replay", topic, "--patch", `{"payment":2}`}, // one body is not JSON, so the result is partial
		{"dlq", "move", topic, "--to", "no-such-queue"},
		{"dlq", "move", topic, "--to-exchange", "amq.topic", "--routing-key", "refund.due"},
		{"parked", "import", topic, exported},
		{"parked", "purge", topic, "--yes", "--search", "payment"},
	}
	for i := range commands {
		commands[i] = append(commands[i], "--action-log", file)
	}
	checkOutput(t, "actions.txt", env, commands)

	if latest.updating() {
		latest.keep(t, read(t, file), "actions.jsonl")
	}
	old := read(t, latest.fixture("actions.jsonl"))
	expectListed(t, "actions.jsonl", gone(logValues(t, old), logValues(t, read(t, file))))
}

// logValues describes every key of a log's lines. It leaves out the values that differ between runs.
func logValues(t *testing.T, log []byte) (all []string) {
	t.Helper()
	for _, text := range lines(log) {
		var line map[string]json.RawMessage
		testkit.Must(t, json.Unmarshal([]byte(text), &line))
		var add func(path string, value json.RawMessage)
		add = func(path string, value json.RawMessage) {
			var fields map[string]json.RawMessage
			if json.Unmarshal(value, &fields) == nil {
				for key, inner := range fields {
					add(path+"."+key, inner)
				}
				return
			}
			if slices.Contains([]string{".time", ".run", ".user", ".error"}, path) && value[0] == '"' {
				value = []byte("a string")
			}
			all = append(all, fmt.Sprintf("%s line of %s with %s = %s", line["event"], line["action"], path, value))
		}
		add("", []byte(text))
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// listActions returns the actions that redeliver ui reads in a log.
func listActions(t *testing.T, env []string, manifest, log string) (all []string) {
	t.Helper()
	ui := cli(t, env, "ui", manifest, "--action-log", log)
	out, err := ui.StdoutPipe()
	testkit.Must(t, err)
	testkit.Must(t, ui.Start())
	t.Cleanup(func() { _ = ui.Wait() }) // the test's context kills it
	link, err := bufio.NewReader(out).ReadString('\n')
	testkit.Must(t, err)
	address, token, _ := strings.Cut(strings.TrimSpace(link), "#token=")
	page, err := get(t, address+"api/actions", http.Header{"Authorization": {"Bearer " + token}})
	testkit.Must(t, err)
	var list struct {
		Actions []struct {
			Time, User, Action, Queue, Result string
			Counts                            struct{ Done, Failed int }
			Messages                          []struct{ ID, Result string }
		}
		Skipped int
	}
	testkit.Must(t, json.Unmarshal(page.body, &list))
	for _, action := range list.Actions {
		all = append(all, fmt.Sprintf("%+v", action))
	}
	return append(all, fmt.Sprint(list.Skipped, " lines are skipped"))
}
