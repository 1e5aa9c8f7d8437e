// Package consumersearch looks for violations of a consumer's promises (docs/guarantees.md) in generated scenarios. It knows
// only the public API and a ledger of message ids.
//
//	scenario.go    the scenario types, and their random generator
//	fleet.go       the instances of a scenario, and the faults that hit them
//	ledger.go      the handler, and its record of each message
//	judge.go       the checks of the promises
//	progress.go    the promise that no worker idles, and its exceptions
//	search.go      running many scenarios, and shrinking one that fails
//	key_deploy.go  a rolling deploy under a limit for each key
//	real.go        scenarios on a real broker
//	cluster*.go    scenarios on a real cluster whose node leaves
//
// This package's tests run the consumer against in-memory models of the brokers, on the virtual clock of
// testing/synctest. Each broker's public package runs shorter scenarios on the real broker, so that a wrong model is
// noticed.
//
// A simulated seed repeats its run: it seeds the jitter, and the broker fires the events of one instant in a fixed
// order. TestConcurrentSimulation leaves that order to the Go scheduler, to look for races.
package consumersearch
