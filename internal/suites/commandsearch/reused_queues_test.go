package commandsearch

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/kafkatest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// reuser is a world in which a new service takes the name mails. It has a dead-letter queue of its own.
type reuser interface{ reuseMails() }

func (w *rabbitMQ) reuseMails() {
	_, err := w.ch.QueueDelete(mails, false, false, false)
	testkit.Must(w.t, err)

	objects, err := rmqtopology.Spec{
		Identity: rmqtopology.Identity{Topic: mails, VHost: w.vhost}, DeadLetterQueue: "mails-dlq",
	}.Build()
	testkit.Must(w.t, err)
	w.declare(objects, scenario{})
}

func (w *natsWorld) reuseMails() {
	w.server.Provision(w.t, natstopology.Spec{Names: topology.Names{Topic: mails}, DeadLetterQueue: "mails-dlq"})
}

func (w *redisWorld) reuseMails() {
	w.server.Provision(w.t, redistopology.Spec{
		Identity: redistopology.Identity{Names: topology.Names{Topic: mails}}, DeadLetterQueue: "{mails}-dlq",
	})
}

func (w *kafkaWorld) reuseMails() {
	m := w.cluster.Provision(w.t, kafkatopology.Spec{
		Identity:     kafkatopology.Identity{Names: topology.Names{Topic: w.queue(mails)}},
		TopicOptions: kafkatopology.TopicOptions{Partitions: 2}, DeadLetterQueue: w.queue(mails) + "-dlq",
	})
	w.user = w.cluster.User(w.t, append(w.acls, kafkatest.ACLsFor(w.t, m, topology.AccessOperator)...)...)
}

func TestAReusedNameGetsNoDeadLetters(t *testing.T) {
	t.Parallel()
	for _, broker := range []string{"rabbitmq", "nats", "redis", "kafka"} {
		t.Run(broker, func(t *testing.T) {
			t.Parallel()
			r := newRun(t, broker, scenario{Command: "replay"})
			letters := r.letters("", 2, 10)
			for i := range letters {
				letters[i].style %= 2 // the other styles are those of frameworks
			}
			r.store(letters)
			w, _ := r.world.(reuser)
			w.reuseMails()
			replay := "dlq replay " + strings.Join(r.byName(), " ")

			r.expectLine(replay, 1, "2 replayed", "10 failed", "may belong to another service", "--to QUEUE")
			r.expectDepths(2, 0)
			if broker != "kafka" { // other tests' topics share its cluster
				allTopics := "dlq replay --all-topics " + strings.Join(r.byName()[1:], " ")
				_, advice, _ := strings.Cut(r.expectLine(allTopics, 1, "leaves 10 messages"), "run: redeliver ")
				advice, _, _ = strings.Cut(strings.ReplaceAll(advice, "'", ""), "\n")
				r.expectLine(strings.TrimSpace(advice), 1, "--to QUEUE")
				r.expectDepths(2, 0)
			}

			r.expectLine(replay+" --to "+r.queue(review), 0, "10 replayed")
			if n := r.depth(review); n != 10 {
				t.Errorf("the chosen target has %d messages", n)
			}
		})
	}
}

// The framework has published these messages to the error queue, so the work queue's route is no evidence.
func TestAFrameworksErrorQueueIsReplayedDespiteARoute(t *testing.T) {
	t.Parallel()
	r := newRun(t, "rabbitmq", scenario{Command: "replay"})
	w, _ := r.world.(*rabbitMQ)

	_, err := w.ch.QueueDeclare("error", true, false, false, false, nil)
	testkit.Must(t, err)
	rmqtest.Publish(t, w.broker, w.vhost, "", "error", amqp091.Publishing{Headers: amqp091.Table{
		"NServiceBus.FailedQ": mails, "NServiceBus.ExceptionInfo.Message": "no such recipient",
	}})

	r.expectLine("dlq replay error --vhost "+w.vhost, 0, "1 replayed")
	r.expectDepths(0, 1)
}

func TestAWaitInASharedQueueIsNoOrigin(t *testing.T) {
	t.Parallel()
	const work, failed = "letters", "letters.dlq"
	r := newRun(t, "rabbitmq", scenario{Command: "replay"})
	w, _ := r.world.(*rabbitMQ)

	spec := rmqtopology.Spec{
		Identity:        rmqtopology.Identity{Topic: work, VHost: w.vhost, Convention: topology.Custom},
		DeadLetterQueue: failed,
		Extra: map[topology.Role]topology.Arguments{
			topology.RoleWork: {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": failed},
		},
	}
	objects, err := spec.Build()
	testkit.Must(t, err)
	w.declare(objects, scenario{})
	m, err := spec.Manifest()
	testkit.Must(t, err)
	testkit.Must(t, os.WriteFile(filepath.Join(r.dir, "letters.json"), m.Encode(), 0o600))

	// A client has republished these messages with the history of their wait. The last one is another topic's.
	for _, key := range []string{work, work, "invoices"} {
		death := amqp091.Table{"queue": "wait", "reason": "expired", "count": int64(1), "routing-keys": []any{key}}
		headers := amqp091.Table{topology.HeaderDeath: []any{death}}
		rmqtest.Publish(t, w.broker, w.vhost, "", failed, amqp091.Publishing{Headers: headers})
	}

	r.expectLine("dlq replay letters.json", 0, "2 replayed", "other topic")
	rmqtest.WaitDepth(t, w.broker, w.vhost, work, 2)
}

// A moved dead letter has only the second of its failure, and both renames fall into that second.
func TestAMovedDeadLetterOfASecondWithRenames(t *testing.T) {
	t.Parallel()
	runOutages(t, "the failed service handles it", "", func(o *outage) {
		awaitNextSecond()
		failedAt := time.Now()
		invoices := o.rename("billing", "invoices", "invoices")
		billing := o.rename("mailing", "billing", "billing")

		o.putDeadLetter(map[string]string{
			topology.HeaderFailedIn:    "billing",
			topology.HeaderFailedGroup: events + "/" + o.billing.WorkQueue.Reader(),
			topology.HeaderFailedAt:    failedAt.UTC().Format(time.RFC3339),
		})
		o.replay(billing)

		o.expectHandled(invoices)
		o.expectSkipped(o.search)
	})
}

// awaitNextSecond separates what came before from a failure, whose time has whole seconds.
func awaitNextSecond() {
	time.Sleep(time.Until(time.Now().Truncate(time.Second).Add(time.Second + time.Millisecond)))
}
