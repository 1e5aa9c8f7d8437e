// Package tfsteps has the helpers for terraform-plugin-testing. It is apart from tftest, so that other tests need not
// compile that library.
package tfsteps

import (
	"github.com/hashicorp/terraform-plugin-go/tfprotov6"
	"github.com/hashicorp/terraform-plugin-testing/helper/resource"
	"github.com/hashicorp/terraform-plugin-testing/plancheck"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider"
)

// Factories serve the provider to plugin-testing in this process. The provider sees only these variables.
func Factories(env map[string]string) map[string]func() (tfprotov6.ProviderServer, error) {
	testProvider := provider.NewWithEnv("test", func(name string) string { return env[name] })
	return map[string]func() (tfprotov6.ProviderServer, error){
		"redeliver": func() (tfprotov6.ProviderServer, error) { return provider.NewServerOf(testProvider) },
	}
}

// Unchanged returns a test step that expects an empty plan for config.
func Unchanged(config string) resource.TestStep {
	return resource.TestStep{
		Config:           config,
		ConfigPlanChecks: resource.ConfigPlanChecks{PreApply: []plancheck.PlanCheck{plancheck.ExpectEmptyPlan()}},
	}
}
