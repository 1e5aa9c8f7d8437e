// Package plansummary turns the output of "terraform show -json PLAN" into a summary for each topic.
//
// A resource has three versions: applied (the state before the refresh), live (after the refresh) and planned. Drift
// lies between the first two. The provider's computed attributes mirror the broker, so a table for each broker says
// which objects they describe, and which function of its topology package explains a difference.
//
// The text starts with the losses and actions (findings.go), and then folds topics with equal changes (fold.go).
//
// Start at [Read]. The package does no I/O, and links neither Terraform nor a broker's client. A plan has secrets in
// clear text, so no error quotes the input; sensitive.go says what the summary hides.
package plansummary
