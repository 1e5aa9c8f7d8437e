// Package testtier decides which tests a run includes. A test says what it needs, usually through the helper that
// gives it a server, and [Require] compares that with the run:
//
//	go test -short     what needs only Go, and less than a second
//	go test            also slow tests, and the servers that the user's variables name
//	make test          as -short, with Terraform; the packages of the [MainPath] also get RabbitMQ
//	make test-brokers  everything but the long tests; it samples seeds, conventions, loads and kill points
//	make test-full     also the long tests, and all of each sample
//
// A test that the run includes is never skipped for want of its server: the helper fails it.
//
// It must not import any other package of this module. Start reading at [Require].
package testtier

import (
	"fmt"
	"os"
	"slices"
	"testing"
)

const (
	// EnvTier is the variable in which a make target names its tier, "quick" or "brokers".
	EnvTier = "REDELIVER_TEST_TIER"
	// EnvFull is the variable that adds the long tests and all of each sample if it is "1".
	EnvFull = "REDELIVER_TEST_FULL"

	tierQuick   = "quick"
	tierBrokers = "brokers"
)

// Need is something that a test needs besides Go.
type Need string

// These are all needs.
const (
	// Time is more than a second.
	Time Need = "more than a second"
	// Terraform is the program terraform or tofu.
	Terraform Need = "Terraform"
	// RabbitMQ is the node that all tests share.
	RabbitMQ Need = "RabbitMQ"
	// OwnRabbitMQ is a node or a cluster that the test starts.
	OwnRabbitMQ Need = "its own RabbitMQ"
	// Kafka is the cluster that all tests share.
	Kafka Need = "Kafka"
	// Server is any other process that may have to be downloaded or built, such as NATS or an SQS emulator.
	Server Need = "a server"
)

// Require skips the test unless this run provides the need.
func Require(t testing.TB, need Need) {
	t.Helper()
	if !currentRun().provides(need) {
		t.Skipf("needs %s: run make test-brokers", need)
	}

	// CI runs such a test again on another version.
	if need == RabbitMQ {
		t.Attr("needs", string(need))
	}
}

// Slow is [Require] for a test that takes more than a second.
func Slow(t testing.TB) {
	t.Helper()
	Require(t, Time)
}

// Full leaves a test to the release gate. It is for a test that waits for a broker's timeout, that repeats another test
// at scale or on another server, or that tests only our test kit, a demo, a benchmark or the page's views. The only
// test of a way to lose messages never calls it.
func Full(t testing.TB) {
	t.Helper()
	if !IsFull() {
		t.Skip("long test: run make test-long")
	}
}

// IsFull reports whether this run includes the long tests.
func IsFull() bool { return os.Getenv(EnvFull) == "1" }

var isMainPath bool //nolint:gochecknoglobals // TestMain sets it before any test starts

// MainPath gives a package's tests RabbitMQ and time in make test. TestMain calls it.
func MainPath() { isMainPath = true }

// OnServers leaves a package to make test-brokers. TestMain calls it if nearly all tests need a server, so that make
// test need not compile the package for the few others.
func OnServers() {
	if os.Getenv(EnvTier) == tierQuick {
		fmt.Println("this package needs servers: run make test-brokers")
		os.Exit(0)
	}
}

// run has the facts that decide which tests are included.
type run struct {
	isShort    bool
	isMainPath bool
	getenv     func(string) string
}

func currentRun() run {
	return run{isShort: testing.Short(), isMainPath: isMainPath, getenv: os.Getenv}
}

func (r run) provides(need Need) bool {
	if r.isShort {
		return false
	}

	switch r.getenv(EnvTier) {
	case tierBrokers:
		return true
	case tierQuick:
		isForMainPath := need == RabbitMQ || need == Time
		return need == Terraform || isForMainPath && r.isMainPath
	default:
		isExported := func(name string) bool { return r.getenv(name) != "" }
		return need == Time || slices.ContainsFunc(need.variables(), isExported)
	}
}

// variables returns the variables with which the user of a plain go test provides a need. One of them is enough.
func (n Need) variables() []string {
	switch n {
	case Terraform:
		return []string{"TF_ACC", "TF_ACC_TERRAFORM_PATH"}
	case RabbitMQ:
		return []string{"REDELIVER_TEST_AMQP_URL"}
	case OwnRabbitMQ:
		return []string{"REDELIVER_TEST_BROKER_VERSION"}
	case Kafka:
		return append(Server.variables(), "REDELIVER_TEST_KAFKA_BROKERS")
	case Server:
		return []string{"TF_ACC", EnvFull}
	default:
		return nil
	}
}
