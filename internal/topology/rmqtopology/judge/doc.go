// Package judge decides which settings and routes around a RabbitMQ topic are hazards. The plan gives it the queues as
// the apply will leave them, and verify gives it the live queues. Both print what it returns.
//
// Start with [Queue] for settings and policies, and with [Topic] for routes. [DriftRules] lists the results for the
// guide. The package does no I/O.
package judge
