// Package rmqtest starts private RabbitMQ nodes for tests and for the demo, and gives each test its own vhost.
//
// A test that needs a broker calls [Shared] and then [VHost]: many tests use one node at the same time, and none sees
// another's queues. A test that disturbs the broker (a crash, an alarm, a special setting) calls [Dedicated] for its
// own node, or [Cluster] for several. Package testtier decides whether such a test runs. "make test-brokers" runs
// everything under the withbroker command, which starts the shared node.
//
// A node is private in every respect: on loopback or in its own network namespace, on ports it picked itself, with its
// own directory, cookie, password and epmd. It is stopped by its own process id, and it dies with the process that
// started it, even if that process is killed: see process.go for how. Nothing here ever touches a RabbitMQ that runs
// as a service.
//
// This package must not import the packages of the product, because it is used to test them. It supports Linux, and
// other Unix systems that run Docker.
//
// Start reading at [Start] in broker.go; source.go decides where a node's program comes from.
package rmqtest
