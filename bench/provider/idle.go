package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"

	"github.com/hashicorp/terraform-plugin-go/tfprotov6"
	"github.com/hashicorp/terraform-plugin-go/tfprotov6/tf6server"
	"github.com/hashicorp/terraform-plugin-go/tftypes"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider"
)

// envStates names the file with the states that the idle provider gives its resources.
const envStates = "REDELIVER_BENCH_STATES"

// isPlugin reports whether terraform started this program, as its provider.
func isPlugin() bool { return os.Getenv("TF_PLUGIN_MAGIC_COOKIE") != "" }

// serveIdle serves a provider that does nothing.
func serveIdle() error {
	realServer, err := provider.NewServer("idle")
	if err != nil {
		return err
	}
	schema, err := realServer.GetProviderSchema(context.Background(), &tfprotov6.GetProviderSchemaRequest{})
	if err != nil {
		return fmt.Errorf("reading the schemas: %w", err)
	}
	states, err := readStates(os.Getenv(envStates))
	if err != nil {
		return err
	}
	return tf6server.Serve(provider.Address, func() tfprotov6.ProviderServer {
		return idleProvider{realServer, schema.ResourceSchemas, states}
	})
}

// idleProvider is a provider that has the real provider's schemas and does nothing. Plan and apply return the state
// that the real provider wrote for the same resource type and name, because Terraform's own time depends largely on the
// size of the state.
type idleProvider struct {
	tfprotov6.ProviderServer
	schemas map[string]*tfprotov6.Schema
	states  map[resourceKey]json.RawMessage
}

// resourceKey identifies a resource by its type and its topic's name.
type resourceKey struct{ kind, topic string }

// readStates reads the resources' attributes from the real provider's state file.
func readStates(path string) (map[resourceKey]json.RawMessage, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("reading the states that the real provider left: %w", err)
	}
	var state struct {
		Resources []struct {
			Type      string `json:"type"`
			Instances []struct {
				Attributes json.RawMessage `json:"attributes"`
			} `json:"instances"`
		} `json:"resources"`
	}
	if err := json.Unmarshal(text, &state); err != nil {
		return nil, fmt.Errorf("reading the states that the real provider left: %w", err)
	}
	out := map[resourceKey]json.RawMessage{}
	for _, r := range state.Resources {
		for _, instance := range r.Instances {
			var name struct{ Topic, Name string }
			if err := json.Unmarshal(instance.Attributes, &name); err != nil {
				return nil, fmt.Errorf("reading the states that the real provider left: %w", err)
			}
			out[resourceKey{r.Type, cmp.Or(name.Topic, name.Name)}] = instance.Attributes
		}
	}
	return out, nil
}

func (idleProvider) ConfigureProvider(
	context.Context, *tfprotov6.ConfigureProviderRequest,
) (*tfprotov6.ConfigureProviderResponse, error) {
	return &tfprotov6.ConfigureProviderResponse{}, nil
}

func (idleProvider) ValidateResourceConfig(
	context.Context, *tfprotov6.ValidateResourceConfigRequest,
) (*tfprotov6.ValidateResourceConfigResponse, error) {
	return &tfprotov6.ValidateResourceConfigResponse{}, nil
}

func (idleProvider) ReadResource(
	_ context.Context, req *tfprotov6.ReadResourceRequest,
) (*tfprotov6.ReadResourceResponse, error) {
	return &tfprotov6.ReadResourceResponse{NewState: req.CurrentState, Private: req.Private, NewIdentity: req.CurrentIdentity}, nil
}

func (p idleProvider) PlanResourceChange(
	_ context.Context, req *tfprotov6.PlanResourceChangeRequest,
) (*tfprotov6.PlanResourceChangeResponse, error) {
	planned, err := p.recordedState(req.TypeName, req.ProposedNewState)
	return &tfprotov6.PlanResourceChangeResponse{PlannedState: planned, PlannedPrivate: req.PriorPrivate, PlannedIdentity: req.PriorIdentity}, err
}

// recordedState returns the state that the real provider wrote for a resource, or null if the resource is being
// destroyed.
func (p idleProvider) recordedState(kind string, proposed *tfprotov6.DynamicValue) (*tfprotov6.DynamicValue, error) {
	value, err := proposed.Unmarshal(p.schemas[kind].ValueType())
	if err != nil || value.IsNull() {
		return proposed, err
	}
	var attributes map[string]tftypes.Value
	if err := value.As(&attributes); err != nil {
		return nil, err
	}
	name, hasTopic := attributes["topic"]
	if !hasTopic {
		name = attributes["name"]
	}
	var topic string
	if err := name.As(&topic); err != nil {
		return nil, err
	}
	state, ok := p.states[resourceKey{kind, topic}]
	if !ok {
		return nil, fmt.Errorf("the real provider left no %s of topic %q", kind, topic)
	}
	return &tfprotov6.DynamicValue{JSON: state}, nil
}

func (idleProvider) ApplyResourceChange(
	_ context.Context, req *tfprotov6.ApplyResourceChangeRequest,
) (*tfprotov6.ApplyResourceChangeResponse, error) {
	return &tfprotov6.ApplyResourceChangeResponse{NewState: req.PlannedState, Private: req.PlannedPrivate, NewIdentity: req.PlannedIdentity}, nil
}
