// Package compat holds no code: its tests check that what the releases promised still holds.
//
// Each release is a commit that testdata has a directory for. A change that takes something away from its users fails
// these tests; additions pass. A directory has only the files that differ from the previous release's.
//
// What is compared:
//
//	api_test.go        the Go API below redeliver/, with tools/apidiff
//	output_test.go     the exit codes and the JSON output of redeliver
//	schema_test.go     the provider's schema and functions
//	flags_test.go      the commands and flags of redeliver
//	headers_test.go    what consumers wrote into the headers of messages
//	messages_test.go   exported dead letters, their carried fields, and retries that wait in Redis
//	retries_test.go    the /retries protocol, as its server and as its client
//	kafka_test.go      the records, commits and dead-letter cursors that are stored in Kafka
//	dedupe_test.go     the duplicate guard's keys and values in Redis
//	migration_test.go  the journal and the migrations that killed applies leave on RabbitMQ
//	recreation_test.go the backup of an exchange that a killed apply was recreating
//	idtrail_test.go    the previous ids of dead letters on SQS
//	actionlog_test.go  the action log
//	monitoring_test.go the routes and metrics of the exporter and the sidecar, and the library's instruments
//	manifest_test.go   the manifests of applications, and their policy digests
//	state_test.go      Terraform states and manifests: the same configuration plans nothing
//	drift_test.go      the private state of a resource whose drift is ignored
//
// The tests know few names of internal packages, so that those can change. Only the main.tf files and definitions.json
// are written by hand. To add a release, append it to the list named releases, set the constant latest to it, add those
// of these files that change or that contain its name, and generate the others with that release's code:
//
//	make test PACKAGES=./internal/suites/compat TESTFLAGS='-run TestState -update'
//	make test PACKAGES=./internal/suites/compat TESTFLAGS='-skip TestState -update'
//
// The first command writes the manifests, which the second reads.
package compat
