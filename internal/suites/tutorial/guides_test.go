//go:build unix

package tutorial_test

import (
	"net/url"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/kafkatest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/natstest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/redistest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/sqstest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testproc"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
)

// anyOutput is the output of a command that only has to succeed.
const anyOutput = "...\n"

// TestGuides starts each guide in a folder that has only the configuration of installing.md.
func TestGuides(t *testing.T) {
	t.Parallel()
	testtier.Slow(t)

	installer := newReader(t)
	installer.run(step{command: quickInstall, output: anyOutput})

	for name, walk := range map[string]func(*reader){
		"rabbitmq":          walkRabbitMQ,
		"sqs":               walkSQS,
		"nats":              walkNATS,
		"redis":             walkRedis,
		"kafka":             walkKafka,
		"local_development": walkLocalDevelopment,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			r := newReader(t)
			r.replace("/path/to/clone", "'"+testproc.Root()+"'")
			r.run(step{command: "ln -s '" + installer.home + "/.terraform.d' ~"})
			r.run(step{command: "ln -s '" + installer.home + "/bin/redeliver' ~/bin"})
			r.run(step{command: "mkdir ~/shop; cd ~/shop"})
			r.save("main.tf", blockWith(t, guide(t, "installing"), "required_providers"))

			walk(r)
		})
	}
}

func walkRabbitMQ(r *reader) {
	r.env = append(r.env, "REDELIVER_RABBITMQ_VHOST="+r.useRabbitMQ())

	r.follow(section(r.t, guide(r.t, "rabbitmq"), "Getting started"))
}

func walkSQS(r *reader) {
	emulator := sqstest.Faux(r.t)
	r.renameTopic(sqstest.UniqueName(r.t))
	r.replace("eu-west-1", emulator.Region())
	r.env = append(r.env,
		"AWS_ENDPOINT_URL="+emulator.Endpoint(), // keeps every other service, such as STS, on loopback
		"AWS_ENDPOINT_URL_SQS="+emulator.Endpoint(),
		"AWS_ACCESS_KEY_ID=any",
		"AWS_SECRET_ACCESS_KEY=any",
		"AWS_EC2_METADATA_DISABLED=true",
	)

	start, emulators, _ := strings.Cut(section(r.t, guide(r.t, "sqs"), "Getting started"), "### Accounts and emulators")
	requirements, _, _ := strings.Cut(blockWith(r.t, guide(r.t, "installing"), "required_providers"), `provider "`)
	r.save("main.tf", requirements+blockWith(r.t, emulators, "account_id"))

	r.follow(start)
}

func walkNATS(r *reader) {
	r.replace("nats://localhost:4222", natstest.New(r.t, natstest.Options{}).URL())

	r.follow(section(r.t, guide(r.t, "nats"), "Getting started"))
}

func walkRedis(r *reader) {
	server := redistest.New(r.t, redistest.Options{})
	r.replace("redis://localhost:6379", server.URL())

	r.follow(section(r.t, guide(r.t, "redis"), "Getting started"))
	checkFanOutTrims(r, server)
}

func walkKafka(r *reader) {
	cluster := kafkatest.Shared(r.t)
	topic := cluster.Name(r.t)
	r.renameTopic(topic)
	r.replace("localhost:9092", cluster.Address())

	r.follow(section(r.t, guide(r.t, "kafka"), "Getting started"))
	checkDeadLetterRetention(r, cluster, topic+"-dlq")
}

// follow saves the files and runs the commands of a part of a page.
func (r *reader) follow(text string) {
	for _, s := range steps(r.t, text) {
		if s.file != "" {
			r.save(s.file, s.content)
		} else {
			r.run(s)
		}
	}
}

// replace makes the reader type other text than the page shows.
func (r *reader) replace(shown, typed string) {
	r.typed = append(r.typed, shown, typed)
}

// renameTopic separates the topic "orders" from those of other tests on a shared broker.
func (r *reader) renameTopic(name string) {
	r.replace(`= "orders"`, `= "`+name+`"`)
	r.seen = append(r.seen, name, "orders")
}

// useRabbitMQ replaces the pages' broker with the shared one, and returns a new vhost.
func (r *reader) useRabbitMQ() string {
	broker := rmqtest.Shared(r.t)
	vhost := rmqtest.VHost(r.t, broker)

	r.replace("http://localhost:15672", broker.ManagementURL())
	r.replace("amqp://guest:guest@localhost:5672", broker.AMQPURL(vhost))
	r.replace("USERNAME=guest", "USERNAME="+broker.Username())
	r.replace("PASSWORD=guest", "PASSWORD="+broker.Password())

	// The provider would otherwise assume the default AMQP port.
	address, err := url.Parse(broker.AMQPURL(vhost))
	if err != nil {
		r.t.Fatal(err)
	}
	r.env = append(r.env, "REDELIVER_RABBITMQ_AMQP_ENDPOINTS=amqp://"+address.Host)

	return vhost
}
