// Package drift has the terms in which every broker's topology package judges a change made outside Terraform.
//
// A [Rule] states how one kind of change is shown, and is a row of the guide "Drift". A hazard is a
// topology.Finding that no apply repairs. The plan, verify, the data sources, the exporter and the web page only print
// these findings.
//
// The package does no I/O, and knows no broker.
package drift
