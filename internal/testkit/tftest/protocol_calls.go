package tftest

import (
	"github.com/hashicorp/terraform-plugin-go/tfprotov6"
)

// ListResult is one result of a list.
type ListResult struct {
	Name     string
	Identity map[string]any
	State    map[string]any
}

// List lists resources as "terraform query" does.
func (p *Protocol) List(
	name string, config map[string]any, limit int64, includeResource bool,
) ([]ListResult, []*tfprotov6.Diagnostic) {
	p.T.Helper()
	server, ok := p.Server.(tfprotov6.ListResourceServer)
	if !ok {
		p.T.Fatal("the server has no lists")
	}
	configType := p.Schemas.ListResourceSchemas[name].ValueType()
	stream, err := server.ListResource(p.T.Context(), &tfprotov6.ListResourceRequest{
		TypeName: name, Config: p.Value(configType, config), Limit: limit, IncludeResource: includeResource,
	})
	if err != nil {
		p.T.Fatal(err)
	}
	var out []ListResult
	var diagnostics []*tfprotov6.Diagnostic
	for result := range stream.Results {
		diagnostics = append(diagnostics, result.Diagnostics...)
		if result.Identity == nil {
			continue
		}
		item := ListResult{Name: result.DisplayName, Identity: p.Identity(name, result.Identity)}
		if result.Resource != nil {
			item.State, _ = p.Decode(p.ResourceType(name), result.Resource).(map[string]any)
		}
		out = append(out, item)
	}
	return out, diagnostics
}

// Invoke runs an action as "terraform apply" does, and returns its progress messages and diagnostics.
func (p *Protocol) Invoke(name string, config map[string]any) (progress []string, diagnostics []*tfprotov6.Diagnostic) {
	p.T.Helper()
	server, ok := p.Server.(tfprotov6.ActionServer)
	if !ok {
		p.T.Fatal("the server has no actions")
	}
	value := p.Value(p.Schemas.ActionSchemas[name].Schema.ValueType(), config)
	validation, err := server.ValidateActionConfig(p.T.Context(),
		&tfprotov6.ValidateActionConfigRequest{ActionType: name, Config: value})
	if err != nil {
		p.T.Fatal(err)
	}
	p.NoErrors(validation.Diagnostics)
	plan, err := server.PlanAction(p.T.Context(), &tfprotov6.PlanActionRequest{ActionType: name, Config: value})
	if err != nil {
		p.T.Fatal(err)
	}
	p.NoErrors(plan.Diagnostics)
	stream, err := server.InvokeAction(p.T.Context(), &tfprotov6.InvokeActionRequest{ActionType: name, Config: value})
	if err != nil {
		p.T.Fatal(err)
	}
	for event := range stream.Events {
		switch e := event.Type.(type) {
		case tfprotov6.ProgressInvokeActionEventType:
			progress = append(progress, e.Message)
		case tfprotov6.CompletedInvokeActionEventType:
			diagnostics = append(diagnostics, e.Diagnostics...)
		}
	}
	return progress, diagnostics
}

// Data reads a data source through the protocol.
func (p *Protocol) Data(name string, config map[string]any) (map[string]any, []*tfprotov6.Diagnostic) {
	p.T.Helper()
	configType := p.Schemas.DataSourceSchemas[name].ValueType()
	response, err := p.Server.ReadDataSource(p.T.Context(), &tfprotov6.ReadDataSourceRequest{
		TypeName: name, Config: p.Value(configType, config),
	})
	if err != nil {
		p.T.Fatal(err)
	}
	if response.State == nil {
		return nil, response.Diagnostics
	}
	fields, _ := p.Decode(configType, response.State).(map[string]any)
	return fields, response.Diagnostics
}

// MustData is like Data, but ends the test on an error.
func (p *Protocol) MustData(name string, config map[string]any) map[string]any {
	p.T.Helper()
	fields, diagnostics := p.Data(name, config)
	p.NoErrors(diagnostics)
	return fields
}
