// Package rabbitmq has only tests: the RabbitMQ driver of package applysearch. estates_test.go draws configurations,
// edits_test.go changes them, routes_test.go says what must be delivered, and cases_test.go has the reported faults.
//
// The tests start a node of their own, of the series in REDELIVER_TEST_BROKER_VERSION. It retries an at-least-once
// dead letter after one second instead of three minutes, so the search does not notice that delay.
package rabbitmq
