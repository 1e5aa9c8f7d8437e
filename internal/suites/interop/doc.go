// Package interop runs other libraries on the queues that the provider creates. "make test-interop" runs its tests.
//
// Each library has a small program in testdata, pinned to one release. Start reading at the function check in
// check_test.go.
//
// A program consumes one topic and lets the test decide each outcome:
//
//   - It reads INTEROP_URL (the broker), INTEROP_TOPIC and, if it needs more, the file that INTEROP_MANIFEST names.
//   - It prints the line "ready" once it has declared its queues.
//   - Its handler prints "attempt ID" for the body {"id":"ID"}, and then reads one line from standard input. The line
//     "ok" means success. Any other line is the text of the error to fail with.
//   - It may print other lines, which a failed test shows. It runs until it is killed.
//
// The package also runs "redeliver consume" with web frameworks (frameworks_test.go), and from its container image.
package interop
