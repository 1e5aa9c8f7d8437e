// Package audit finds the places where a RabbitMQ vhost loses messages or leaves them stuck. It is pure, and needs no
// manifest: it infers hold queues and dead-letter queues from routes and names.
//
//	audit.go     the rule names, and [Run]
//	queue.go     a queue's effective settings and its role
//	trace.go     the path of dead letters through hold queues
//	routing.go   rules about dead-letter routes, hold queues and loops
//	bindings.go  rules about exchanges and their bindings
//	copies.go    the rule about bindings that duplicate messages
//	limits.go    rules about limits and expiry
//	policies.go  rules about policies
//
// Plan checks use the same functions of packages rmqtopology, routes and judge.
//
// # Assumptions
//
//   - Audit takes routing keys from bindings. It assumes that only queues without bindings are published to by name.
//   - A route through a headers exchange or a plugin's exchange passes if any queue may receive the message. An
//     x-delayed-message exchange routes as its x-delayed-type.
//   - duplicate-route counts a dead-letter or parked queue only if its name has a word such as dlq or error. A queue
//     gets its copies on purpose if it has consumers, or a word such as archive or log in its name. The rule skips
//     headers exchanges.
package audit
