package planreview

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/sqs"

	"github.com/redeliver/terraform-provider-redeliver/internal/plansummary"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/kafkatest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/natstest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/redistest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/sqstest/fake"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

func TestMain(m *testing.M) {
	testtier.OnServers()
	tftest.Main(m)
}

// estate is testdata/estate with its brokers.
type estate struct {
	*tftest.CLI
	t           *testing.T
	name, vhost string

	rabbitMQ *rmqtest.Broker
	nats     *natstest.Server
	redis    *redistest.Server
	sqs      *sqs.Client
}

func newEstate(t *testing.T) *estate {
	e := &estate{t: t, rabbitMQ: rmqtest.Shared(t)}
	e.vhost = rmqtest.VHost(t, e.rabbitMQ)
	e.nats = natstest.New(t, natstest.Options{})
	e.redis = redistest.New(t, redistest.Options{})

	kafka := kafkatest.Shared(t)
	e.name = kafka.Name(t)
	t.Cleanup(func() {
		rmqtest.Request(t, e.rabbitMQ, http.MethodDelete, "/api/vhosts/"+e.name, nil)
		rmqtest.Request(t, e.rabbitMQ, http.MethodDelete, "/api/users/"+e.name, nil)
	})

	service := fake.New()
	aws := httptest.NewServer(service)
	t.Cleanup(aws.Close)
	e.sqs = service.Client()

	e.CLI = tftest.NewCLI(t, fmt.Sprintf(`provider "redeliver" {
  rabbitmq = { vhost = var.vhost }
  sqs      = { endpoint = %q, region = %q, account_id = %q, access_key = "a", secret_key = "b" }
}`, aws.URL, fake.Region, fake.Account))
	e.Env = tftest.IsolatedEnv(t, e.Dir)
	e.Setenv(
		"TF_VAR_name="+e.name, "TF_VAR_vhost="+e.vhost, "AWS_ENDPOINT_URL="+aws.URL,
		"REDELIVER_RABBITMQ_ENDPOINTS="+e.rabbitMQ.ManagementURL(),
		"REDELIVER_RABBITMQ_AMQP_ENDPOINTS=amqp://"+e.rabbitMQ.Address(),
		"REDELIVER_RABBITMQ_USERNAME="+e.rabbitMQ.Username(), "REDELIVER_RABBITMQ_PASSWORD="+e.rabbitMQ.Password(),
		"REDELIVER_NATS_URL="+e.nats.URL(), "REDELIVER_REDIS_URL="+e.redis.URL(),
		"REDELIVER_KAFKA_BROKERS="+kafka.Address(),
	)

	e.Copy("testdata/estate", ".")
	e.Must("get")
	return e
}

func (e *estate) summarize(args ...string) plansummary.Summary {
	e.t.Helper()
	e.Plan(append(args, "-out=tfplan")...)
	return e.summarizeSaved()
}

func (e *estate) summarizeSaved() plansummary.Summary {
	e.t.Helper()
	summary, err := plansummary.Read([]byte(e.Must("show", "-json", "tfplan")))
	testkit.Must(e.t, err)
	e.t.Log("\n" + summary.Text())

	all := strings.NewReplacer(e.name, "", e.vhost, "").Replace(summary.Text())
	tftest.ExpectNot(e.t, strings.ToLower(all), "hush", "4711s", "4712s", "4711000", "4712000", "18m3")
	return summary
}

func resourcesOf(s plansummary.Summary) []plansummary.Resource {
	all := slices.Clone(s.Others)
	for _, topic := range s.Topics {
		all = append(all, topic.Resources...)
	}
	return all
}

func TestRealPlans(t *testing.T) {
	testtier.Slow(t)
	t.Parallel()
	e := newEstate(t)

	created := e.summarize()
	e.Must("apply", "tfplan")
	e.checkEveryType(created, e.summarize("-destroy"))
	e.expect(created.Text(), "creates stream orders-parked") // although its replicas are unknown

	e.checkOneDelay()
	e.checkEdits()
	e.checkUnknownValues()
	e.checkDrift()
	e.checkRefactoring()
	e.checkOtherInput()
}

// checkEveryType fails for a new type of resource, or a new computed attribute, until the summary knows it.
func (e *estate) checkEveryType(created, destroyed plansummary.Summary) {
	for name, schema := range tftest.NewProtocol(e.t).Schemas.ResourceSchemas {
		isOfType := func(r plansummary.Resource) bool { return strings.Contains(r.Address, name+".") }
		creation := slices.IndexFunc(resourcesOf(created), isOfType)
		deletion := slices.IndexFunc(resourcesOf(destroyed), isOfType)
		if creation < 0 || deletion < 0 {
			e.t.Fatalf("the summary has no %s", name)
		}

		if objects := resourcesOf(destroyed)[deletion].Objects; len(objects) == 0 || objects[0].Effect == "" {
			e.t.Errorf("the deletion of %s has no effect", name)
		}

		for _, edit := range resourcesOf(created)[creation].Edits {
			attribute, _, isField := strings.Cut(edit.Setting, ".")
			for _, a := range schema.Block.Attributes {
				if a.Name == attribute && isField && !a.Optional && !a.Required {
					e.t.Errorf("%s: the computed attribute %s is shown as an edit", name, attribute)
				}
			}
		}
	}
}

func (e *estate) checkOneDelay() {
	text := e.summarize("-var=step=delay").Text()
	if strings.Count(text, "\n") > 9 {
		e.t.Errorf("one delay takes more than nine lines:\n%s", text)
	}

	e.expect(text, "Topic orders on RabbitMQ in "+e.vhost, `delays ["5s", "30s"] -> ["5s", "1m"]`,
		"replaces queue orders-hold-30s with orders-hold-", "Apply first, then redeploy")
	tftest.ExpectNot(e.t, text, `["us"]`)
}

func (e *estate) checkEdits() {
	text := e.summarize("-var=step=edit").Text()
	e.expect(text,
		"delivery_limit 60 -> 70 recreates queue mails.", "shared by the topics mails, texts", "recreates queue mails-dlq.",
		"recreates exchange events.", "message-ttl 30000 -> 60000.", "delays (sensitive) -> (sensitive)",
		"VisibilityTimeout 60 -> 120.", "max_msgs unset -> 5000.", `lease "1m" -> "2m"`, "partitions 1 -> 2.")
	tftest.ExpectNot(e.t, text, "drift")
}

func (e *estate) checkUnknownValues() {
	text := e.summarize("-var=step=unknown").Text()
	e.expect(text, `-> ["5s", (unknown)]`, `visibility_timeout "1m" -> (unknown)`,
		"The new manifest is unknown", "1 resource of another provider")
	tftest.ExpectNot(e.t, text, "removes", "deletes", "drift", "need no redeploy")
}

func (e *estate) changeBrokers() {
	t, ctx := e.t, e.t.Context()

	ch := rmqtest.Channel(t, e.rabbitMQ, e.vhost)
	testkit.Must(t, ch.QueueUnbind("mails", "mail", "amq.direct", nil))
	testkit.Must(t, ch.QueueUnbind("orders", "order.*", "amq.topic", nil))
	for _, queue := range []string{"orders-dlq", "orders-hold-5s", "Hush.hush-dlq"} {
		_, err := ch.QueueDelete(queue, false, false, false)
		testkit.Must(t, err)
	}

	queue, err := e.sqs.GetQueueUrl(ctx, &sqs.GetQueueUrlInput{QueueName: new("orders")})
	testkit.Must(t, err)
	_, err = e.sqs.SetQueueAttributes(ctx, &sqs.SetQueueAttributesInput{
		QueueUrl: queue.QueueUrl, Attributes: map[string]string{"VisibilityTimeout": "5", "DelaySeconds": "9"},
	})
	testkit.Must(t, err)

	_, js := e.nats.Connect(t)
	testkit.Must(t, js.DeleteStream(ctx, "orders-parked"))
	testkit.Must(t, js.DeleteConsumer(ctx, "orders", "orders-consumer"))

	client := e.redis.Client()
	defer client.Close()
	testkit.Must(t, client.Expire(ctx, "orders", time.Hour).Err())
	testkit.Must(t, client.Del(ctx, "{orders}-dlq").Err())
}

func (e *estate) checkDrift() {
	e.changeBrokers()
	repaired := e.summarize().Text()
	refreshed := e.summarize("-refresh-only").Text()

	for _, drift := range []string{
		"binding amq.direct -> mails (mail) was deleted", "binding amq.topic (order.*) was deleted",
		"queue orders-dlq was deleted", "queue orders-hold-5s was deleted", "queue (sensitive)-dlq was deleted",
		"VisibilityTimeout of queue orders is 5 on the broker, 60 in", "stream orders-parked was deleted",
		"consumer orders-consumer was deleted", "expiry of stream orders is", "stream {orders}-dlq was deleted",
	} {
		e.expect(repaired, "repairs drift: "+drift)
		e.expect(refreshed, "keeps drift: "+drift)
	}
	e.expect(repaired, "keeps drift: DelaySeconds of queue orders is 9 on the broker, 0 in the state.")
	tftest.ExpectNot(e.t, repaired, "visibility_timeout")
}

func (e *estate) checkRefactoring() {
	config := strings.NewReplacer(
		`"redeliver_redis_parked_queue" "this"`, `"redeliver_redis_parked_queue" "moved"`,
		`"redeliver_rabbitmq_exchange" "this"`, `"redeliver_rabbitmq_exchange" "imported"`,
	).Replace(e.Read("estate.tf"))

	e.Write("estate.tf", config+`
moved {
  from = redeliver_redis_parked_queue.this
  to   = redeliver_redis_parked_queue.moved
}
removed {
  from = redeliver_rabbitmq_exchange.this
  lifecycle { destroy = false }
}
import {
  to = redeliver_rabbitmq_exchange.imported
  id = "${var.vhost}/events"
}`)

	e.expect(e.summarize("-replace=redeliver_sqs_parked_queue.this").Text(),
		"move redeliver_redis_parked_queue.moved (was redeliver_redis_parked_queue.this)",
		"forget redeliver_rabbitmq_exchange.this", "import redeliver_rabbitmq_exchange.imported",
		"replace redeliver_sqs_parked_queue.this recreates queue orders-parked.")
}

func (e *estate) checkOtherInput() {
	log := e.PlanFails("-json", "-var=step=error", "-out=tfplan")
	e.expect(e.summarizeSaved().Text(), "The plan failed")

	for _, c := range []struct{ input, want string }{
		{log, "this is the log"},
		{e.Read("tfplan"), "this is a binary plan"},
		{e.Read("terraform.tfstate"), "this is a state"},
		{e.Must("show", "-json"), "this is a state"},
	} {
		_, err := plansummary.Read([]byte(c.input))
		e.expect(fmt.Sprint(err), c.want)
	}
}

// expect checks that a text has the phrases, in any order.
func (e *estate) expect(text string, phrases ...string) {
	e.t.Helper()
	for _, phrase := range phrases {
		if !tftest.OutputPattern(phrase).MatchString(text) {
			e.t.Errorf("expected %q in:\n%s", phrase, text)
		}
	}
}
