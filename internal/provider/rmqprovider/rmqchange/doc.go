// Package rmqchange gathers the facts for package rmqplan, and applies changes to RabbitMQ's queues, exchanges and
// bindings. It takes plain Go values, and reads no Terraform schema, plan or state. It reports problems as Terraform
// diagnostics.
//
// Start with facts.go, then change_plan.go and change_apply.go. [Runtime] has the state of one Terraform plan or
// apply.
package rmqchange
