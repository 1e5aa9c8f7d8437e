// Package topology defines what the Terraform provider and consumers must agree on: naming conventions for queues,
// retry policies and schedules, the manifest, and diagrams. Each broker has its own package, such as rmqtopology and
// sqstopology. Package brokers lists the brokers whose manifests can be read.
//
// The provider creates the objects that these packages compute, and consumers bind to the same objects, so the two
// cannot disagree. No other package builds a derived name, an "x-" argument or a managed attribute.
//
// The packages are pure: no I/O, no clock, no randomness, no broker client. The same input gives the same output on
// every machine and in every release of one manifest version; testdata/contract pins it.
//
// Start with [Names] for queue names, [Manifest] for a consumer's configuration, and [Broker] for the
// broker-specific rules.
package topology
