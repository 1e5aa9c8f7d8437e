// Package compat holds no code: its tests check that what a release promised still holds.
//
// The release is the commit that testdata has a directory for. A change that takes something away from its users fails
// these tests; additions pass. What is compared:
//
//	api_test.go     the Go API below redeliver/, with tools/apidiff
//	output_test.go  the exit codes and the JSON output of redeliver
//	schema_test.go  the provider's schema and functions
//	flags_test.go   the commands and flags of redeliver
//	headers_test.go what consumers wrote into the headers of messages
//	manifest_test.go the manifests of applications
//	state_test.go   Terraform states and manifests: the same configuration plans nothing
//
// The tests know few names of internal packages, so that those can change. The files are never edited by hand. For a
// later release, set the constant release and write all of them with its code: go test ./internal/compat -update.
package compat
