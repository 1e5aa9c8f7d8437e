package command_test

import (
	"io"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/kafkatest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/sqstest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

// checkKeyedRetry adds a retry with a Kafka key. The key must be shown, and must not split the retry's group.
func (in *incident) checkKeyedRetry() (group string) {
	in.t.Helper()
	in.run("publish", "orders.json", "--id", "db-4", "--body", "db-4", "--routing-key", "alice").exits(0)
	groups := in.await(6, 1).Groups
	if len(groups) != 2 || groups[0].Count != 4 {
		in.t.Fatalf("groups: %+v", groups)
	}
	in.retries("inspect", "--group", groups[0].ID).exits(0).says("4 shown", "alice")
	in.retries("inspect", "--where", `routing_key == "alice"`).exits(0).says("1 shown")
	return groups[0].ID
}

func TestRetriesInAKafkaConsumer(t *testing.T) {
	b := offline(t)
	cluster := kafkatest.Shared(t)
	prefix := cluster.Name(t)
	spec := kafkatopology.Spec{DeadLetterQueue: prefix + "orders-dlq", Retry: longWaits}
	spec.Topic, spec.Partitions = prefix+"orders", 2
	b.write("orders.json", cluster.Provision(t, spec).Encode())
	b.env = append(b.env, kafkaadmin.EnvName("brokers")+"="+cluster.Address())
	in := startIncident(b)
	in.retries("run", "--group", in.checkKeyedRetry(), "--action-token-file", "token").exits(0).says("4 retried")
	in.await(6, 2)
}

func TestRetriesOnSQS(t *testing.T) {
	b := setupSQS(t, sqstest.Faux(t), func(s *sqstopology.Spec) { s.Retry = longWaits })
	in := startIncident(b.bundle)
	group := in.await(5, 1).Groups[0].ID
	in.retries("inspect", "--group", group).exits(0).says("3 shown", "database is down", "failed at")
	in.run("status", "orders.json").exits(0).says("retrying or delayed: 0 to 5").lacks("no problems found")
	in.runThroughReplica()
}

func TestTimeFilterCountsRetriesWithoutATime(t *testing.T) {
	b := setup(t)
	m := b.provision(b.spec(ladder))
	b.send(m.HoldQueues[0].Name, amqp091.Publishing{Headers: amqp091.Table{m.Headers.RetryCount: int32(1)}})
	b.run("retries", "summary", "orders.json", "--newer-than", "1h").exits(1).says("undecided: 1 message")
	b.waitDepth(m.HoldQueues[0].Name, 1)
	b.run("retries", "run", "orders.json", "--older-than", "1s").exits(1).says("0 retried", "undecided")
	b.waitDepth(m.HoldQueues[0].Name, 1)
	b.run("retries", "run", "orders.json").exits(0).says("1 retried").lacks("undecided")
}

func TestInspectStopsWhileItsOutputIsNotRead(t *testing.T) {
	b := setup(t)
	m := b.provision(b.spec(ladder))
	b.send(m.DeadLetter.Name, amqp091.Publishing{
		Body:    []byte(strings.Repeat("more than a pipe holds\n", 50_000)),
		Headers: amqp091.Table{topology.HeaderFailedIn: "orders"},
	})
	cmd := b.command("dlq", "inspect", "orders.json", "--full")
	out := must(cmd.StdoutPipe())(t)
	testkit.Must(t, cmd.Start())
	must(io.ReadFull(out, make([]byte, 1)))(t)
	testkit.Must(t, cmd.Process.Signal(syscall.SIGTERM))
	defer time.AfterFunc(30*time.Second, func() { _ = cmd.Process.Kill() }).Stop()
	if err := cmd.Wait(); cmd.ProcessState.ExitCode() != 2 {
		t.Errorf("inspect ended with %v, want exit code 2", err)
	}
	b.waitDepth(m.DeadLetter.Name, 1)
}
