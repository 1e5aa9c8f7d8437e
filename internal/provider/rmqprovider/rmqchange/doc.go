// Package rmqchange gathers the facts for package rmqplan, and applies changes to RabbitMQ's queues, exchanges and
// bindings. It takes plain Go values, and reads no Terraform schema, plan or state.
//
// For a plan, start with gather_queues.go and report.go. For an apply, start with change_apply.go. [Runtime] has the
// state of one Terraform plan or apply.
package rmqchange
