package rmqprovider_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/terraform-plugin-go/tfprotov6"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

// stateVHost is the vhost that the kept states are about: manifests have it in their fingerprint.
const stateVHost = "redeliver-state-vhost"

// TestStatesOfEarlierVersions has the provider read the states that its earlier versions wrote, all of their resources,
// and changes only the default of dead_letter_via. Every directory below testdata/state is one version, with a
// configuration and the state that was applied from it; none of them is ever changed.
func TestStatesOfEarlierVersions(t *testing.T) {
	b := setup(t)
	b.vhost = stateVHost
	path := "/api/vhosts/" + b.vhost
	b.request("PUT", "vhosts/%s", map[string]any{})
	t.Cleanup(func() { rmqtest.Request(t, b.broker, "DELETE", path, nil) })
	b.request("PUT", "permissions/%s/"+b.broker.Username(), map[string]string{"configure": ".*", "write": ".*", "read": ".*"})
	versions, err := filepath.Glob("testdata/state/*")
	if err != nil || len(versions) == 0 {
		t.Fatalf("no states: %v", err)
	}
	for _, version := range versions {
		read := func(name string) string {
			text, err := os.ReadFile(filepath.Join(version, name))
			if err != nil {
				t.Fatal(err)
			}
			return string(text)
		}
		config, state := b.block(fmt.Sprintf("amqp_endpoints = [%q]", b.amqpEndpoint()))+read("main.tf"), read("state.json")
		upgradeStates(t, state)
		// The objects are made by this version; what the old one had is in its state.
		now := b.commandLine(config)
		now.Apply()
		then := b.commandLine(config)
		then.Write("terraform.tfstate", state)
		tftest.Expect(t, then.Apply(), "dead_letter_via", "0 added, 2 changed, 0 destroyed")
		tftest.Expect(t, then.Plan("-detailed-exitcode"), "No changes")
		now.Apply("-destroy")
	}
}

// upgradeStates reads every resource of a state through the protocol.
func upgradeStates(t *testing.T, state string) {
	t.Helper()
	var kept struct {
		Resources []struct {
			Type, Name string
			Instances  []struct {
				SchemaVersion int64           `json:"schema_version"`
				Attributes    json.RawMessage `json:"attributes"`
			} `json:"instances"`
		} `json:"resources"`
	}
	if err := json.Unmarshal([]byte(state), &kept); err != nil || len(kept.Resources) == 0 {
		t.Fatalf("the state has no resources: %v", err)
	}
	p := tftest.NewProtocol(t)
	for _, r := range kept.Resources {
		for _, instance := range r.Instances {
			got, err := p.Server.UpgradeResourceState(t.Context(), &tfprotov6.UpgradeResourceStateRequest{
				TypeName: r.Type, Version: instance.SchemaVersion, RawState: &tfprotov6.RawState{JSON: instance.Attributes},
			})
			if err != nil {
				t.Fatal(err)
			}
			p.NoErrors(got.Diagnostics)
			fields, _ := p.Decode(p.ResourceType(r.Type), got.UpgradedState).(map[string]any)
			if id, _ := fields["id"].(string); id == "" {
				t.Errorf("the state of %s.%s has no id any more", r.Type, r.Name)
			}
		}
	}
}
