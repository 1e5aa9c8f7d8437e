// Package findings groups, orders and prints the findings of every report: a plan's diagnostics, its summary, verify
// and audit.
//
// It says one cause once, with the subjects that it affects, and starts with the losses. Two findings have the same
// effect only if their sentences are equal apart from the names of their subjects. The package does no I/O, and knows
// no broker.
package findings
