// Package compat holds no code: its tests check that the release's programs keep working, and that stored data keeps
// opening.
//
// # The interface
//
// Only the latest release's interface is pinned. A difference that can break a program fails these tests, unless
// breaks_test.go lists it with its step in CHANGELOG.md. Additions pass.
//
//	api_test.go        the Go API below redeliver/, with tools/apidiff
//	schema_test.go     the provider's schema and functions
//	flags_test.go      the commands and flags of redeliver
//	output_test.go     the exit codes and the JSON output of redeliver
//	retries_test.go    the /retries protocol, as its server and as its client
//	monitoring_test.go the routes and metrics of the exporter and the sidecar, and the library's instruments
//
// # Stored data
//
// Each directory in testdata has the data that one commit stored, if it differs from the previous commit's. No break
// is allowed here.
//
//	state_test.go      Terraform states and manifests: the same configuration plans nothing
//	upgrade_test.go    the exceptions: today's defaults update an older state once, in place
//	manifest_test.go   the manifests of applications, and their policy digests
//	drift_test.go      the private state of a resource whose drift is ignored
//	headers_test.go    what consumers wrote into the headers of messages
//	messages_test.go   exported dead letters, their carried fields, and retries that wait in Redis
//	kafka_test.go      the records, commits and dead-letter cursors that are stored in Kafka
//	dedupe_test.go     the duplicate guard's keys and values in Redis
//	migration_test.go  the journal and the migrations that killed applies leave on RabbitMQ
//	recreation_test.go the backup of an exchange that a killed apply was recreating
//	idtrail_test.go    the previous ids of dead letters on SQS
//	replaymark_test.go the marks of replayed messages, and the ages of Redis groups
//	rename_test.go     the records of renames on SQS, NATS and Redis
//	actionlog_test.go  the action log
//
// # A new release
//
// The tests know few names of internal packages, so that those can change. Only the main.tf files and definitions.json
// are written by hand. Append the release to the list named releases, and set the constant latest to it. Add those of
// these files that change or that contain its name. Delete the previous release's pins and the listed breaks. Then
// generate the other files with the new release's code:
//
//	make test PACKAGES=./internal/suites/compat TESTFLAGS='-run TestState -update'
//	make test PACKAGES=./internal/suites/compat TESTFLAGS='-skip TestState -update'
//
// The first command writes the manifests, which the second reads.
package compat
