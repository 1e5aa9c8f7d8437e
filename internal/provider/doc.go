// Package provider is the Terraform provider: its configuration, its functions, and the table of brokers whose resources it
// has. Each broker's part is a package below it; provider/tfutil is what they share.
//
// Every resource follows one shape. Computed attributes mirror the broker in Read and are set to what the configuration
// computes in ModifyPlan, so that drift of any object shows in the plan as a difference of that attribute. ModifyPlan
// computes from the configuration alone, and then compares the result with the live broker, which adds diagnostics and
// never values.
//
// The tests here drive the whole provider with real Terraform and real brokers.
package provider
