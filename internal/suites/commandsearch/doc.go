// Package commandsearch has no code of its own. Its tests generate dead letters, a command and a fault, run the command on each
// broker, and compare its report with the queues by message id. They check the promises about an operator's command in
// docs/guarantees.md.
//
// Start reading at scenario_test.go. A broker implements [world].
package commandsearch
