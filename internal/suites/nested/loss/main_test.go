package loss_test

import (
	"net/http"
	"net/http/httptest"
	"os"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/redelivertest"
)

func TestMain(m *testing.M) {
	testtier.MainPath()
	testkit.SetDefaultParallelism(160) // the tests mostly wait
	// The AWS SDK must find none of the user's settings, and no service beyond loopback.
	noService := httptest.NewServer(http.NotFoundHandler())
	defer noService.Close()
	for name, value := range map[string]string{
		"AWS_ENDPOINT_URL": noService.URL, "AWS_ENDPOINT_URL_STS": noService.URL, "AWS_EC2_METADATA_DISABLED": "true",
		"AWS_CONFIG_FILE": os.DevNull, "AWS_SHARED_CREDENTIALS_FILE": os.DevNull, "AWS_PROFILE": "",
	} {
		if err := os.Setenv(name, value); err != nil {
			panic(err)
		}
	}
	tftest.Main(m)
}

// broker is a row of the table of brokers.
type broker struct {
	// name is the broker's name in a manifest.
	name string
	// variants are the kinds of topics that settle messages differently. The first is for all other scenarios.
	variants []variant
	// refusals are the ways in which the broker can refuse a message.
	refusals []refusal
	// start prepares what the broker's tests share. It returns the function that creates a manifest's queues.
	start func(*testing.T) func(*topic) driver
}

// variant is a kind of topic.
type variant struct {
	name string
	redelivertest.Topic
	acksEach bool
}

// refusal is a way in which a broker refuses the messages for a queue.
type refusal string

const (
	// refuseAll answers every message with a nack or an error.
	refuseAll refusal = "error"
	// refuseSome refuses the messages whose bodies contain refusedMark, and stores their neighbours.
	refuseSome refusal = "partial"
	// refuseUnconfirmed neither stores nor confirms the messages whose bodies contain refusedMark.
	refuseUnconfirmed refusal = "unconfirmed"
	// refuseMissing deletes the queue.
	refuseMissing refusal = "missing"
)

const refusedMark = "refused"

var brokers = []broker{sqsBroker, rabbitMQBroker, kafkaBroker, natsBroker, redisBroker}

var (
	// scenariosOfVariants run on each variant.
	scenariosOfVariants = map[string]func(*topic){
		"waiting": waitingRetriesStay, "failed": failedMessagesReachTheirQueues, "shutdown": shutdownKeepsMessages,
	}
	// scenariosOfRefusals run with each refusal.
	scenariosOfRefusals = map[string]func(*topic, refusal){
		"copy": refusedCopyKeepsTheOriginal, "publish": refusedPublishFails, "replay": refusedReplayKeepsDeadLetters,
	}
	// scenarios run once on each broker.
	scenarios = map[string]func(*topic){
		"disconnect": lostConnectionKeepsMessages, "dead-handler": failedDeadHandlerKeepsDeadLetters,
		"replay": replayMovesOnlyItsSelection, "purge": purgeDiscardsOnlyItsSelection,
		"delete-ready": deleteRefusesReadyMessages, "delete-unacked": deleteRefusesUnackedMessages,
		"delete-waiting": deleteRefusesWaitingRetries, "delete-dead": deleteRefusesDeadLetters,
		"delete-empty": deleteAcceptsAnEmptyQueue,
	}
)

func TestNoMessageIsLost(t *testing.T) {
	t.Parallel()
	for _, b := range brokers {
		t.Run(b.name, func(t *testing.T) {
			t.Parallel()
			create := b.start(t)
			run := func(name string, v variant, scenario func(*topic)) {
				t.Run(name, func(t *testing.T) {
					t.Parallel()
					v.Broker, v.Name = b.name, name
					scenario(newTopic(t, v, create))
				})
			}
			for name, scenario := range scenarios {
				run(name, b.variants[0], scenario)
			}
			for _, v := range b.variants {
				for name, scenario := range scenariosOfVariants {
					run(name+"-"+v.name, v, scenario)
				}
				run("retry-"+v.name, withOneQuickRetry(v), retriesReturn)
			}
			for _, how := range b.refusals {
				for name, scenario := range scenariosOfRefusals {
					run("refused-"+name+"-"+string(how), b.variants[0], func(tp *topic) { scenario(tp, how) })
				}
				for _, v := range b.variants {
					if v.Strategy == republish.Strategy {
						run("refused-hold-"+string(how), v, func(tp *topic) { refusedHoldKeepsTheOriginal(tp, how) })
					}
				}
			}
		})
	}
}

var (
	inPlace   = variant{name: "in-place", Topic: redelivertest.Topic{Strategy: "in_place"}}
	republish = variant{name: "republish", Topic: redelivertest.Topic{Strategy: "republish"}}
)

// via returns the variant with another name and dead_letter_via.
func (v variant) via(name, deadLetterVia string) variant {
	v.name, v.DeadLetterVia = name, deadLetterVia
	return v
}
