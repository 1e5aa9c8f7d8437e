// Package topology is the contract between infrastructure and consumers: conventions and the names they give, retry
// policies and schedules, the manifest, and diagrams. Each broker has its own package, such as rmqtopology and
// sqstopology. Package brokers lists the brokers whose manifests can be read.
//
// The provider creates what these packages compute and consumers bind to what they computed, so the two cannot
// disagree. Nothing outside them spells a derived name, an "x-" argument or a managed attribute.
//
// The packages are pure: no I/O, no clock, no randomness, no broker client. The same input gives the same output on
// every machine and in every release of one manifest version; testdata/contract pins it.
//
// Start with [Names] for what a queue is called, [Manifest] for what a consumer is told, and [Broker] for what a kind
// of broker adds.
package topology
