package loss_test

import (
	"bufio"
	"encoding/json"
	"errors"
	"net/http"
	"os/exec"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/redelivertest"
)

// expectExit runs a command line that must end with this code, and print each of the texts.
func (c command) expectExit(code int, line string, texts ...string) {
	c.t.Helper()
	output, err := c.try(strings.Fields(line)...)

	got := 0
	if exit, hasExited := errors.AsType[*exec.ExitError](err); hasExited {
		got = exit.ExitCode()
		output = err.Error()
	} else {
		testkit.Must(c.t, err)
	}

	if got != code {
		c.t.Fatalf("redeliver %s exited with %d, want %d:\n%s", line, got, code, output)
	}
	tftest.Expect(c.t, output, texts...)
}

// command returns a command that has the topic's manifest in manifest.json.
func (s *site) command() command {
	c := newCommand(s.t, s.variables)
	c.write("manifest.json", string(s.contract.Encode()))
	return c
}

func verifyFailsOnHazardsAndDrift(s *site) {
	s.createTopic()
	c := s.command()
	c.expectExit(0, "verify --strict manifest.json")

	rule := s.guards.addHazard(s)
	c.expectExit(0, "verify manifest.json")
	c.expectExit(1, "verify --strict manifest.json", rule)
	c.expectExit(0, "verify --strict manifest.json --acknowledge "+rule)

	s.guards.addDrift(s)
	c.expectExit(1, "verify manifest.json")
}

func deadLettersFailStatusAndNeedAConfirmedPurge(s *site) {
	s.createTopic()
	c := s.command()
	c.expectExit(0, "status manifest.json")

	s.deadLetter("reject 1")
	c.expectExit(1, "status manifest.json", s.dead.Name)

	c.expectExit(2, "dlq purge manifest.json", "--yes")
	s.expect(s.dead, "reject 1")
}

func transfersRefuseALossyTarget(s *site) {
	s.createTopic()
	s.deadLetter("reject 1")
	c := s.command()
	c.expectExit(0, "dlq export manifest.json export.jsonl")
	c.expectExit(0, "dlq import manifest.json export.jsonl --replay")

	reason := s.guards.makeLossy(s)
	c.expectExit(2, "dlq replay manifest.json", reason, "--accept-loss")
	c.expectExit(2, "dlq move manifest.json --to "+s.work.Name, "--accept-loss")
	c.expectExit(2, "dlq import manifest.json export.jsonl --replay", reason, "--accept-loss")
	_, err := s.replay(redeliver.ReplayOptions{})
	s.expectRefusal(err, reason)
	s.expect(s.dead, "reject 1")

	c.expectExit(0, "dlq replay manifest.json --accept-loss", "1 replayed")
}

// A consumer takes only a parsed manifest.
func editedManifestIsRefused(s *site) {
	text := string(s.contract.Encode())
	_, err := redeliver.ParseManifest([]byte(text))
	testkit.Must(s.t, err)

	_, err = redeliver.ParseManifest([]byte(strings.ReplaceAll(text, "-dlq", "-elsewhere")))
	s.expectRefusal(err, "edited by hand")
}

func TestExitCodesWithoutABroker(t *testing.T) {
	t.Parallel()
	manifest := func(retries int) string {
		return string(topology.ManifestOf(redelivertest.Manifest(t, redelivertest.Topic{MaxRetries: retries})).Encode())
	}
	definitions := func(deadLetterExchange string) string {
		return `{"exchanges":[{"vhost":"/","name":"failed","type":"fanout","durable":true}],
			"bindings":[{"vhost":"/","source":"failed","destination":"dead","destination_type":"queue"}],
			"queues":[{"vhost":"/","name":"dead","durable":true},
				{"vhost":"/","name":"work","durable":true,
					"arguments":{"x-dead-letter-exchange":"` + deadLetterExchange + `"}}]}`
	}

	c := newCommand(t, nil)
	c.write("old.json", manifest(3))
	c.write("new.json", manifest(4))
	c.write("edited.json", strings.ReplaceAll(manifest(3), "-dlq", "-elsewhere"))
	c.write("passed.json", `{"format_version":"1.2","errored":false}`)
	c.write("failed.json", `{"format_version":"1.2","errored":true}`)
	c.write("sound.json", definitions("failed"))
	c.write("lossy.json", definitions("missing"))

	for name, lines := range map[string]struct{ passes, fails string }{
		"validate": {"manifest validate old.json", "manifest validate edited.json"},
		"diff":     {"manifest diff old.json old.json", "manifest diff old.json new.json"},
		"plan":     {"plan summary passed.json", "plan summary failed.json"},
		"audit":    {"audit --definitions sound.json", "audit --definitions lossy.json"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			own := command{t, c.dir, c.env}
			own.expectExit(0, lines.passes)
			own.expectExit(1, lines.fails)
		})
	}
}

// The tests of package web check that a page which is not writable refuses every action.
func pageIsReadOnlyByDefault(s *site) {
	s.createTopic()
	c := s.command()

	if c.servesWritablePage() {
		s.t.Error("the page is writable without --allow-writes")
	}
	if !c.servesWritablePage("--allow-writes") {
		s.t.Error("the page is read-only with --allow-writes")
	}
}

// servesWritablePage starts the web page with these flags, and asks it.
func (c command) servesWritablePage(flags ...string) bool {
	c.t.Helper()
	args := append([]string{"ui", "manifest.json", "--listen=127.0.0.1:0"}, flags...)
	cmd := exec.CommandContext(c.t.Context(), tftest.CommandBinary(c.t), args...)
	cmd.Dir = c.dir
	cmd.Env = c.env
	stdout, err := cmd.StdoutPipe()
	testkit.Must(c.t, err)
	testkit.Must(c.t, cmd.Start())
	c.t.Cleanup(func() { _ = cmd.Wait() }) // the test's context kills it

	link, err := bufio.NewReader(stdout).ReadString('\n')
	testkit.Must(c.t, err)
	address, token, _ := strings.Cut(strings.TrimSpace(link), "#token=")

	request, err := http.NewRequestWithContext(c.t.Context(), http.MethodGet, address+"api/overview", nil)
	testkit.Must(c.t, err)
	request.Header.Set("Authorization", "Bearer "+token)
	response, err := http.DefaultClient.Do(request)
	testkit.Must(c.t, err)
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		c.t.Fatalf("the page answered %s", response.Status)
	}

	var overview struct{ Writable bool }
	testkit.Must(c.t, json.NewDecoder(response.Body).Decode(&overview))
	return overview.Writable
}
