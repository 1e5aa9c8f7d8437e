// Package command is the operator's command, redeliver: what it is told, what it
// asks the broker, and what it prints.
//
//	root.go       the command line as a whole, exit codes
//	app.go        what every command has: streams, colours, the output format
//	connection.go which broker, as whom: flags, environment, files, a prompt
//	brokers.go    the brokers that operations reach by that
//	manifests.go  reading manifests
//	table.go      tables for people
//
// and one file for each command. A command reads manifests, has package ops do
// something with their topics, and prints a table or JSON. It does not ask which
// broker a topic is on: the result says what differs. Which queue has which name
// and argument, and the picture, are package topology's.
//
// It must not know Terraform, and prints no secret: credentials come from the
// environment, files or a prompt, and a URL with a password in a flag is refused.
package command

//go:generate go run ../gen/manual -markdown ../../docs/commands -man ../../docs/man
