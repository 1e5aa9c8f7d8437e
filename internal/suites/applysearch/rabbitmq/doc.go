// Package rabbitmq has only tests: the RabbitMQ driver of package applysearch. estates_test.go generates random
// Terraform configurations, edits_test.go changes them, routes_test.go says what must be delivered, and cases_test.go
// has regression cases for reported bugs.
//
// The tests start their own RabbitMQ node, of the release series in REDELIVER_TEST_BROKER_VERSION. It retries an
// at-least-once dead letter after one second instead of three minutes, so the search does not notice that delay.
package rabbitmq
