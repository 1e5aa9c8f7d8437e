package provider

import (
	"strings"
	"testing"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/types"
)

func TestIsDestroy(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		line, variable string
		want           bool
	}{
		{"terraform destroy -auto-approve", "", true},
		{"tofu -chdir=plan destroy", "", true},
		{"terraform plan -out x -destroy", "", true},
		{"terraform apply --destroy=true", "", true},
		{"terraform plan", "TF_CLI_ARGS_plan", true},
		{"terraform plan", "TF_CLI_ARGS_apply", false},
		{"terraform plan -out destroy", "", false},
		{"terraform -chdir=destroy plan -destroy=false", "", false},
		{"", "", false},
	} {
		env := map[string]string{test.variable: "-no-color -destroy"}
		got := isDestroy(strings.Fields(test.line), func(name string) string { return env[name] })
		if got != test.want {
			t.Errorf("%+v: got %t", test, got)
		}
	}
}

func TestTheAttributeStrictOutranksItsVariable(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		configured  types.Bool
		variable    string
		want, fails bool
	}{
		{configured: types.BoolNull()},
		{configured: types.BoolNull(), variable: "1", want: true},
		{configured: types.BoolNull(), variable: "sure", fails: true},
		{configured: types.BoolValue(false), variable: "true"},
		{configured: types.BoolValue(true), variable: "false", want: true},
	} {
		env := map[string]string{strictVariable: test.variable}
		p := redeliverProvider{getenv: func(name string) string { return env[name] }}

		var diags diag.Diagnostics
		if got := p.isStrict(t.Context(), test.configured, &diags); got != test.want || diags.HasError() != test.fails {
			t.Errorf("%+v: got %t, %v", test, got, diags)
		}
	}
}
