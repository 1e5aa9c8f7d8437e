// Package provider is the Terraform provider: its configuration, its functions, and the table of supported brokers.
// Each broker's resources are in a subpackage, and provider/tfutil has the code that they share.
//
// All resources work the same way. Read sets the computed attributes to the broker's live values, and ModifyPlan sets
// them to the values that the configuration calls for, so a plan shows drift as a change of these attributes.
// ModifyPlan computes from the configuration alone. It then compares the result with the live broker, which may add
// diagnostics but never changes a value.
//
// The tests here drive the whole provider with real Terraform and real brokers.
//
// Terraform plans unrelated resources in any order. If another resource may settle a finding, the provider therefore
// keeps it open until no resource has been planned for two seconds.
package provider
