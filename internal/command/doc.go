// Package command implements the redeliver command line: its flags, prompts and output.
//
//	root.go       the root command and the exit codes
//	app.go        the state that all commands share: streams, colours, the output format
//	connection.go RabbitMQ's addresses and credentials, from flags, the environment, files or a prompt
//	brokers.go    the setup of the brokers, and the flags that select a broker
//	manifests.go  reading manifests
//	table.go      text tables
//
// Each subcommand has its own file. A command reads manifests, calls package ops on their topics, and prints a table or
// JSON. It never checks which broker a topic is on, because the results describe the differences between brokers. Queue
// names, queue arguments and diagrams come from package topology.
//
// This package must not depend on Terraform, and prints no secret. Credentials come from the environment, files or a
// prompt, and a flag whose URL contains a password is refused.
//
// An id that matches nothing may be a list that was pasted into --id. If it has a comma, a semicolon or white space,
// inspect and summary warn, and other commands exit with 2. All commands exit with 2 if a file has such an id or an id
// in brackets, and none of its ids matches.
package command

//go:generate go run ../gen/manual -markdown ../../docs/commands -man ../../docs/man
