// Package loss tests that no broker's code acks, deletes, commits, trims or reports success before a message is safe.
// On the same brokers, it tests the provider's main job, the command's filters, and the guards that prevent a loss or
// fail a pipeline.
// It is part of make test, so it needs no server but RabbitMQ.
//
// Each scenario drives the real clients through the public API, and then compares the messages that the broker has with
// the messages that it must have. A message's body says what the handler does with it.
//
//	main_test.go       the tables of brokers and scenarios
//	topic_test.go      what a broker supplies, and the steps that scenarios share
//	consume_test.go    scenarios: outcomes, shutdowns, lost connections and refused copies
//	transfer_test.go   scenarios: publishing, replays and purges
//	delete_test.go     scenarios: deleting queues
//	filter_test.go     every filter of the command, in inspect and in purge
//	command_test.go    the command, run as a program
//	lifecycle_test.go  create, import, drift and repair with real Terraform
//	*_estate_test.go   each broker's configuration, settings and drifts for that test
//	provider_test.go   the provider, called in process as Terraform calls it
//	guard_*_test.go    the guards of the provider, of the command and of renames that brokers share
//	*_guard_test.go    each broker's own guards, and its hazard and drift for the shared guards
//	site_test.go       the steps that the cases of guards share: refresh, plan and apply
//	rabbitmq*_test.go  the shared RabbitMQ, with the provider's deletes and a migration
//	sqs_test.go        the test double of Amazon SQS
//	kafka_test.go      franz-go's kfake
//	redis_test.go      miniredis, which runs the Lua scripts
//	nats*_test.go      a fake of the NATS protocol and of JetStream
package loss
