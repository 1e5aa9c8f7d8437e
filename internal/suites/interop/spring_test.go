package interop_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

var spring = built("spring", func(cache string) ([]string, error) {
	list := filepath.Join(cache, "classpath")
	err := tool("mvn", "--batch-mode", "--file", "testdata/spring/pom.xml",
		"org.apache.maven.plugins:maven-dependency-plugin:3.11.0:build-classpath", "-Dmdep.outputFile="+list)
	if err != nil {
		return nil, err
	}
	jars, err := os.ReadFile(list)
	if err != nil {
		return nil, err
	}
	classpath := cache + string(os.PathListSeparator) + string(jars)
	// The options shorten the start.
	java := []string{
		"java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
		"-cp", classpath,
	}
	return java, tool("javac", "--release", "25", "-proc:none", "-cp", classpath, "-d", cache,
		"testdata/spring/Handler.java", "testdata/spring/Amqp.java", "testdata/spring/Kafka.java")
})

const (
	springAMQPResources = `
resource "redeliver_rabbitmq_exchange" "shop" {
  name = "shop"
  type = "direct"
}
resource "redeliver_rabbitmq_topic" "t" {
  name              = local.topic
  dead_letter_queue = redeliver_rabbitmq_dead_letter_queue.t.name
  bindings          = [{ exchange = redeliver_rabbitmq_exchange.shop.name, routing_key = "placed" }]
  retry             = { delays = ["1s", "2s"], max_retries = 2 }
  %s
}
output "manifest" { value = redeliver_rabbitmq_topic.t.manifest }`

	springErrorQueue = `
resource "redeliver_rabbitmq_exchange" "errors" {
  name = "errors"
  type = "topic"
}
resource "redeliver_rabbitmq_dead_letter_queue" "t" {
  convention = "custom"
  name       = "${local.topic}.errors"
  bindings   = [{ exchange = redeliver_rabbitmq_exchange.errors.name, routing_key = %q }]
}`
)

// springAMQP declares the queues, and republishes to an exchange whose error queue is bound with a key.
func springAMQP(t *testing.T, errorBinding string) library {
	t.Helper()
	return library{
		broker: onRabbitMQ, program: spring(t, "Amqp", "declaring", errorBinding),
		resources: fmt.Sprintf(springAMQPResources, "convention = \"custom\"\ndead_letter_via = \"publish\"") +
			fmt.Sprintf(springErrorQueue, errorBinding),
		delays: []time.Duration{time.Second, 2 * time.Second}, summary: failure,
	}
}

func TestSpringAMQPDeclaring(t *testing.T) {
	parallel(t)
	check(t, springAMQP(t, "error.#"))
}

func TestSpringAMQPPassive(t *testing.T) {
	parallel(t)
	check(t, library{
		broker: onRabbitMQ, program: spring(t, "Amqp", "passive"),
		resources: fmt.Sprintf(springAMQPResources, "") + `
resource "redeliver_rabbitmq_dead_letter_queue" "t" { topic = local.topic }`,
		delays: []time.Duration{time.Second, 2 * time.Second}, summary: failure,
	})
}

// A replay by name changes the key that Spring republishes with. This error queue is bound to the old key only.
func TestSpringAMQPWithOneErrorKey(t *testing.T) {
	parallel(t)
	l := springAMQP(t, "error.placed")
	w := apply(t, l.broker(t), l.resources)
	program := w.startProgram(l.program)
	w.publish("failing")
	l.failOnSchedule(w, program, "failing")
	l.deadLetter(w, program)

	_, err := w.try(tftest.CommandBinary(w.t), "dlq", "replay", "manifest.json")
	if err == nil || !strings.Contains(err.Error(), "--to-exchange") {
		t.Fatalf("the replay was not refused with advice: %v", err)
	}
	w.redeliver("dlq", "replay", "manifest.json", "--to-exchange", "shop")
	l.failOnSchedule(w, program, "failing")
	l.deadLetter(w, program)
}

const springKafkaResources = `
resource "redeliver_kafka_dead_letter_queue" "t" {
  convention = "spring"
  topic      = local.topic
}
resource "redeliver_kafka_hold_ladder" "t" {
  convention = "spring"
  topic      = local.topic
  delays     = %s
}
resource "redeliver_kafka_topic" "t" {
  convention        = "spring"
  name              = local.topic
  dead_letter_queue = redeliver_kafka_dead_letter_queue.t.name
  hold_queues       = redeliver_kafka_hold_ladder.t.queues
  retry             = { strategy = "republish", max_retries = %d }
}
output "manifest" { value = redeliver_kafka_topic.t.manifest }`

func TestSpringKafka(t *testing.T) {
	parallel(t)
	for backOff, c := range map[string]struct {
		ladder string
		delays []time.Duration
	}{
		"default":     {`["1s"]`, []time.Duration{time.Second, time.Second}},
		"exponential": {`["1s", "2s"]`, []time.Duration{time.Second, 2 * time.Second, 2 * time.Second}},
	} {
		t.Run(backOff, func(t *testing.T) {
			t.Parallel()
			attempts := len(c.delays) + 1
			check(t, library{
				broker: onKafka, resources: fmt.Sprintf(springKafkaResources, c.ladder, len(c.delays)),
				program: spring(t, "Kafka", backOff),
				delays:  c.delays, summary: failure, alternating: [2]int{attempts, attempts},
			})
		})
	}
}
