package driftsearch

import (
	"bytes"
	"encoding/json"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

// workspace is a directory in which Terraform and verify run.
type workspace struct {
	t      *testing.T
	cli    *tftest.CLI
	broker Broker
}

func newWorkspace(t *testing.T, b Broker) *workspace {
	cli := tftest.NewCLI(t, "")
	cli.Env = tftest.IsolatedEnv(t, cli.Dir)
	cli.Setenv(b.Env()...)
	return &workspace{t: t, cli: cli, broker: b}
}

func (w *workspace) configure(topics []*Topic) {
	parts := []string{w.broker.Config()}
	for _, topic := range topics {
		parts = append(parts, topic.Resources)
	}
	w.cli.Configure(strings.Join(parts, "\n") + "\n")
}

// terraform runs a plan or an apply.
func (w *workspace) terraform(command string, args ...string) output {
	text, err := w.cli.Try(append([]string{command, "-json"}, args...)...)

	out := output{ok: err == nil}
	for line := range strings.Lines(text) {
		var e event
		if json.Unmarshal([]byte(line), &e) != nil {
			w.t.Log(line) // such as a provider's panic
			continue
		}
		out.events = append(out.events, e)
	}
	return out
}

type stateResource struct {
	Mode, Type, Name string
	Instances        []struct{ Attributes struct{ Manifest string } }
}

func (w *workspace) resources() []stateResource {
	var state struct{ Resources []stateResource }
	testkit.Must(w.t, json.Unmarshal([]byte(w.cli.Read("terraform.tfstate")), &state))
	return slices.DeleteFunc(state.Resources, func(r stateResource) bool {
		return r.Mode != "managed" || len(r.Instances) == 0
	})
}

func (w *workspace) readManifests(topics []*Topic) {
	for _, r := range w.resources() {
		manifest := r.Instances[0].Attributes.Manifest
		for _, topic := range topics {
			if manifest != "" && strings.Contains(r.Name, topic.Name) {
				topic.Manifest = manifest
			}
		}
	}
}

// forget removes the resources of these topics from the state.
func (w *workspace) forget(names []string) {
	if len(names) == 0 {
		return
	}

	var addresses []string
	for _, r := range w.resources() {
		if slices.ContainsFunc(names, func(name string) bool { return strings.Contains(r.Name, name) }) {
			addresses = append(addresses, r.Type+"."+r.Name)
		}
	}
	if len(addresses) > 0 {
		w.cli.Must(append([]string{"state", "rm"}, addresses...)...)
	}
}

// verify runs "redeliver verify" once, and returns a report for each topic.
func (w *workspace) verify(topics []*Topic) (reports []report) {
	if len(topics) == 0 {
		return nil
	}

	args := []string{"verify", "--output", "json"}
	for _, topic := range topics {
		w.cli.Write(topic.Name+".json", topic.Manifest)
		args = append(args, topic.Name+".json")
	}

	var stderr bytes.Buffer
	cmd := exec.CommandContext(w.t.Context(), tftest.CommandBinary(w.t), args...)
	cmd.Dir = w.cli.Dir
	cmd.Env = w.cli.Env
	cmd.Stderr = &stderr
	text, err := cmd.Output()
	if json.Unmarshal(text, &reports) != nil || len(reports) != len(topics) {
		w.t.Fatalf("verify: %v\n%s%s", err, &stderr, text)
	}

	hasFailure := slices.ContainsFunc(reports, func(r report) bool { return r.verdict == Fails })
	if hasFailure != (err != nil) {
		w.t.Errorf("verify exits with %d, which contradicts its reports", cmd.ProcessState.ExitCode())
	}
	return reports
}
