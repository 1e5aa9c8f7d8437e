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
package command

//go:generate go run ../gen/manual -markdown ../../docs/commands -man ../../docs/man
