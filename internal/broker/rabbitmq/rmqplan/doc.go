// Package rmqplan decides what a change of RabbitMQ's queues does, and what to refuse or warn of. It takes values and
// returns [Step]s and [Findings]. It reads no broker and knows no Terraform: package rmqchange gathers the facts, runs
// the steps and reports the findings.
//
// Start with change.go for the steps, and with resource.go for the checks of a queue resource.
package rmqplan
