// Package rmqplan decides what a change on RabbitMQ does, and what to refuse or warn of. It takes values and returns
// [Step]s and [Findings]. It reads no broker and knows no Terraform: package rmqchange gathers the facts, runs the
// steps and reports the findings.
//
// Start with edit.go, which lists every check of a queue resource, and with change.go for the steps.
package rmqplan
