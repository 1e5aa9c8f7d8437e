// Package rmqchange gathers the facts for package rmqplan, and applies changes to RabbitMQ's queues, exchanges and
// bindings. It takes plain Go values, and reads no Terraform schema, plan or state.
//
// For a plan, start with gather_queues.go and report.go. For an apply, start with change_apply.go. [Runtime] has the
// state of one Terraform plan or apply.
//
// # Rules of an apply
//
// A migration locks only its own queues. A step that needs stable routes locks the queues that it concerns, and then
// the vhost, for a few requests: see route_locks.go. No step waits while it holds the vhost.
//
// Dead-letter and parked queues are created before the work queue and deleted after it. A work queue is not deleted
// while one of its hold queues has messages.
//
// For -replace, Terraform deletes and creates in two calls. The delete is the first half of a migration, and the create
// is its second half: see replace.go.
//
// The journal shows the rename of an exchange to every state. A binding to the old name gets a copy on the new name
// until the old exchange is deleted.
package rmqchange
