// Package definitions describes a RabbitMQ vhost as a [Snapshot], and reads snapshots from a definitions file. It does
// no I/O of its own. Package rmqadmin reads the same snapshot from a live broker.
//
// A definitions file also contains users, password hashes and the URIs of shovels and federation links. [Read] keeps
// none of them, and its errors do not quote them.
//
// Start reading at [Snapshot], then [Read].
package definitions
