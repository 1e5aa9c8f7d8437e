// Package rmqplan decides what a change on RabbitMQ does, and what to refuse or warn of. It takes values and returns
// [Step]s and [Findings]. It reads no broker and knows no Terraform: package rmqchange gathers the facts, runs the
// steps and reports the findings.
//
// Start with edit.go, which lists every check of a queue resource, and with change.go for the steps.
//
// # Rules
//
// A failure that a plan can foresee is a plan error, because Terraform may change other resources before it reaches the
// one that fails. A plan tests new arguments by declaring a temporary queue.
//
// No migration can reroute the default exchange, and RabbitMQ counts its messages only by vhost. That count refuses a
// recreate of a queue that has had arrivals, and makes a rename keep its old queue: see used_names.go.
//
// A full drop-head queue confirms a message and drops an older one, so confirms do not protect it. A migration or
// policy is refused if the messages do not fit.
//
// A queue without consumers or messages counts as idle. Edits that cannot be made safe under traffic need that.
package rmqplan
