// Package applysearch searches for an edit of a Terraform configuration that breaks a promise about applies:
//
//   - A1. A plan that passes applies.
//   - A2. A route that both the old and the new configuration have delivers throughout the apply.
//   - A3. No stored message is deleted, and no route starts to deliver twice without a warning.
//   - A4. After a success the plan is empty and verify passes. After an interruption, the old or the new
//     configuration applies.
//   - A5. A safe edit passes, and so does its revert. A refusal names a real hazard, and its advice works. An
//     unchanged, sound configuration plans without a warning.
//   - A6. Healthy messages wait at most 20 s plus the running handlers, also while others wait for a retry.
//   - A7. With a node away, an edit succeeds, is refused before it changes anything, or leaves traffic flowing on the
//     majority. Nothing is lost when the node returns.
//   - A11. These hold for a second state that binds to the first one's exchanges. The two are edited in turns, and an
//     edit of one leaves the other's plan empty.
//   - R1. The plan's summary claims a loss if messages are lost, and a certain loss only then (summary.go).
//
// It runs the real Terraform and a separately built provider on a real broker. It has no broker-specific code, and is
// used only by tests.
//
// # One step
//
// A [Scenario] is an [Estate], which is a Terraform configuration, and a list of steps. A [Step] starts its [Load] (the
// message traffic), saves a plan of its edit, and applies that plan. If the step interrupts the apply, it then applies
// the old or the new configuration. Finally it sends one message on every [Route], drains the broker, compares the
// received ids with its ledger of sent messages, plans once more, and runs "redeliver verify". Start reading at
// step.go.
//
// A refused plan must leave the broker unchanged. The step counts the refusal by [Cause], and follows the advice in the
// error: it plans with each suggested setting or drains the queues, and applies the result (refusal.go). If the error
// has other advice, as for an invalid value, the edit is dropped. Under a live load, consumers are busy and have a
// waiting retry (consumer.go), and the step times their pauses (pause.go).
//
// An edit may also [Remove] or [Replace] a topic. A removal must be refused while messages still arrive, and a
// replacement must keep those that arrive meanwhile.
//
// # A node away
//
// On a cluster, each step has an [Outage]. Once its plan has passed, a node is stopped, killed, frozen or partitioned:
// before a second plan, before the apply, or during the apply. All messages must then arrive without that node. The
// step publishes more, brings the node back, and reads them through it. Finally the edit must apply (outage.go).
//
// # Adding a broker
//
// Add a subpackage named after the broker, with only a doc.go and test files. It fills in a [Driver], implements
// [Broker] with a plain client, and has these two functions:
//
//	func TestMain(m *testing.M) { tftest.Main(m) }
//	func TestApply(t *testing.T) { applysearch.Test(t, driver()) }
//
// [Test] has these subtests. "coverage" needs no broker, and fails for a configurable attribute that has neither a
// generator nor an exemption. "cases" runs [Driver.Cases] and the scenarios in testdata/*.json. "search" runs generated
// scenarios. A failure is saved as JSON: move the file to testdata to keep it as a case. "shifts" removes, inserts and
// swaps the items of lists that resources use with count (shift.go). "cluster" has the cases and the search of
// a [ClusterDriver].
//
// # Running
//
// "make test-brokers" runs fixed seeds, and one sample on each cluster. "make explore" runs new seeds, on clusters with
// CLUSTER=1. It continues after a failure, and sets these variables:
//
//	REDELIVER_SEARCH_EDITS     explore until this many edits were tried
//	REDELIVER_SEARCH_TIME      explore for this long, such as 10m
//	REDELIVER_SEARCH_SEED      the first seed; random by default
//	REDELIVER_SEARCH_WORKERS   how many scenarios run at once; 4 by default, and 1 on a cluster
//	REDELIVER_SEARCH_SHRINK    how long to shrink each failure, such as 2m; off by default
//	REDELIVER_SEARCH_OUT       the directory for failures; a new temporary one by default
//	REDELIVER_SEARCH_REPLAY    a pattern of saved scenarios, which "cases" runs instead of its own
//	REDELIVER_SEARCH_PROVIDER  a provider binary to use instead of building one, such as an older release
//	REDELIVER_SEARCH_COMMAND   the same for the command redeliver
//
// The property-testing library pgregory.net/rapid draws the random values. Its own runner is not used, because it runs
// one case at a time and needs hundreds of repeatable runs to shrink. A run takes seconds here, so shrink.go removes
// whole steps and changes instead.
package applysearch
