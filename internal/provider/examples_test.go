package provider_test

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/config"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/kafkatest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/natstest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/redistest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/sqstest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

const examplesDir = "../../examples"

var (
	// needsBroker is how an example says which RabbitMQ it needs.
	needsBroker = regexp.MustCompile(`(?m)^# Needs RabbitMQ ([\d.]+)`)
	actionBlock = regexp.MustCompile(`(?m)^action "`)
	importLine  = regexp.MustCompile(`(?m)^terraform import (\S+) (?:'%2F/(.*)'|'?([\w{}-]+)'?)$`)
	onSQS       = regexp.MustCompile(`(?m)^resource "redeliver_sqs_`)
	onNATS      = regexp.MustCompile(`(?m)^resource "redeliver_nats_`)
	onRedis     = regexp.MustCompile(`(?m)^resource "redeliver_redis_`)
	onKafka     = regexp.MustCompile(`(?m)^resource "redeliver_kafka_`)
)

func TestMain(m *testing.M) {
	testkit.SetDefaultParallelism(6) // the tests mostly wait for the broker
	tftest.Main(m)
}

// TestExamplesAreApplied applies every example of the documentation just as it is written, with the real command line:
// it is applied, planned again without a change, and destroyed. Endpoints, credentials and the vhost come from the
// environment.
func TestExamplesAreApplied(t *testing.T) {
	t.Parallel()
	var files []string
	err := filepath.WalkDir(examplesDir, func(path string, entry fs.DirEntry, err error) error {
		// import*.tf imports what is there already: import.sh does so below, and the tests of imports do.
		// aws.tf needs the AWS provider and an account, and configmap.tf the Kubernetes provider.
		if err == nil && filepath.Ext(path) == ".tf" && !strings.HasPrefix(entry.Name(), "import") &&
			entry.Name() != "aws.tf" && entry.Name() != "configmap.tf" {
			files = append(files, path)
		}
		return err
	})
	if err != nil || len(files) == 0 {
		t.Fatalf("no examples: %v", err)
	}
	for _, path := range testtier.Sample(t, 8, files) {
		t.Run(strings.TrimPrefix(path, examplesDir+"/"), func(t *testing.T) {
			c := exampleLine(t, path)
			c.Apply()
			c.Must("plan", "-no-color", "-input=false", "-detailed-exitcode")
			c.Apply("-destroy")
		})
	}
}

func TestTheExampleCheckFiresInAPlan(t *testing.T) {
	t.Parallel()
	for broker, setting := range map[string]string{"rabbitmq": "delivery_limit = 70", "sqs": `visibility_timeout = "5m"`} {
		t.Run(broker, func(t *testing.T) {
			c := exampleLine(t, filepath.Join(examplesDir, "data-sources", "redeliver_"+broker+"_topology", "data-source.tf"))
			tftest.ExpectNot(t, c.Apply(), "Warning: Check")
			config, state := c.Read("main.tf"), c.Read("terraform.tfstate")
			c.Edit(`_topic" "orders" {`, `_topic" "orders" {`+"\n"+setting)
			c.Apply()
			c.Write("main.tf", config)
			c.Write("terraform.tfstate", state)
			tftest.Expect(t, c.Plan(), "Check block assertion failed", "orders is ")
			c.Apply()
			tftest.ExpectNot(t, c.Plan(), "Warning: Check")
		})
	}
}

// TestExamplesAreImported runs every import.sh against what resource.tf beside it made. After a refresh, the plan must
// be the same as with an import block.
func TestExamplesAreImported(t *testing.T) {
	t.Parallel()
	scripts, err := filepath.Glob(filepath.Join(examplesDir, "resources", "*", "import.sh"))
	if err != nil || len(scripts) == 0 {
		t.Fatalf("no import.sh: %v", err)
	}
	for _, path := range testtier.Sample(t, 6, scripts) {
		t.Run(filepath.Base(filepath.Dir(path)), func(t *testing.T) {
			script, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			command := importLine.FindSubmatch(script)
			if command == nil {
				t.Fatalf("there is no line like terraform import ADDRESS '%%2F/...', or ADDRESS QUEUE, in\n%s", script)
			}
			c := exampleLine(t, filepath.Join(filepath.Dir(path), "resource.tf"))
			c.Apply()
			c.Must("state", "rm", string(command[1]))
			vhost := c.Getenv(config.EnvName("vhost"))
			id := tfutil.EncodeSegment(vhost) + "/" + string(command[2])
			if len(command[3]) > 0 {
				id = string(command[3])
			}
			id = strings.Replace(id, "payments", vhost+"-pay", 1)
			c.Write("import.tf", fmt.Sprintf("import {\n  to = %s\n  id = %q\n}\n", command[1], id))
			withBlock := planSummary(t, c)
			c.Write("import.tf", "")
			c.Must("import", "-no-color", "-input=false", string(command[1]), id)
			c.Apply("-refresh-only")
			if withCommand := planSummary(t, c); withCommand != withBlock {
				t.Errorf("the plan after the command:\n%s\nthe plan with a block:\n%s", withCommand, withBlock)
			}
			// A topic's retry policy is in no queue: it is filled in, and nothing is changed on the broker.
			tftest.Expect(t, c.Apply(), "0 added,", "0 destroyed")
			c.Must("plan", "-no-color", "-input=false", "-detailed-exitcode")
			c.Apply("-destroy")
		})
	}
}

// planSummary returns a plan's warnings, and each resource's action and values.
func planSummary(t *testing.T, c *tftest.CLI) string {
	t.Helper()
	lines := regexp.MustCompile(`(?m)^Warning: .*`).FindAllString(c.Plan("-out=plan"), -1)
	var plan struct {
		Changes []struct {
			Address string
			Change  struct{ Actions, Before, After json.RawMessage }
		} `json:"resource_changes"`
	}
	if err := json.Unmarshal([]byte(c.Must("show", "-json", "plan")), &plan); err != nil || len(plan.Changes) == 0 {
		t.Fatalf("the plan has no resources: %v", err)
	}
	for _, change := range plan.Changes {
		lines = append(lines, fmt.Sprintf("%s", change))
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}

// exampleLine is a working directory with an example in it, and a broker that it can be applied to.
func exampleLine(t *testing.T, path string) *tftest.CLI {
	t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	text := string(content)
	if onSQS.MatchString(text) {
		return sqsExampleLine(t, text)
	}
	if onNATS.MatchString(text) {
		return natsExampleLine(t, text)
	}
	if onRedis.MatchString(text) {
		return redisExampleLine(t, text)
	}
	if onKafka.MatchString(text) {
		return kafkaExampleLine(t, text)
	}
	return rabbitMQExampleLine(t, text)
}

const anExchange = `
resource "redeliver_rabbitmq_exchange" "shop" {
  name = "shop"
  type = "topic"
}
`

// rabbitMQExampleLine is a working directory with an example for RabbitMQ in it, and a vhost of its own.
func rabbitMQExampleLine(t *testing.T, text string) *tftest.CLI {
	t.Helper()
	t.Parallel()
	broker := rmqtest.Shared(t)
	if needs := needsBroker.FindStringSubmatch(text); needs != nil {
		broker = rmqtest.AtLeast(t, needs[1])
	}
	vhost, amqpEndpoint := rmqtest.VHost(t, broker), "amqp://"+broker.Address()
	c := tftest.NewCLI(t, "")
	if strings.Contains(text, `"payments`) {
		text = c.WithOwnAccess(broker, vhost+"-pay", text)
	}
	if actionBlock.MatchString(text) {
		c.RequireNewerTerraform()
	}
	// The addresses of the example's broker are the only thing that is not taken as it is written.
	text = strings.NewReplacer(
		`"https://rabbit.example.com:15671"`, `"`+broker.ManagementURL()+`"`, `"amqps://rabbit.example.com:5671"`, `"`+amqpEndpoint+`"`,
		`= "terraform"`, `= "`+broker.Username()+`"`, `vhost          = "shop"`, `vhost = "`+vhost+`"`,
	).Replace(text)
	if strings.Contains(text, "required_providers") {
		c.Write("main.tf", text)
	} else {
		c.Configure(text)
	}
	if !strings.Contains(text, "\nresource ") && strings.Contains(text, "\nprovider ") {
		c.Write("used.tf", anExchange) // a provider that nothing uses is not configured
	}
	for name, value := range map[string]string{
		"endpoints": broker.ManagementURL(), "amqp_endpoints": amqpEndpoint, "username": broker.Username(), "password": broker.Password(), "vhost": vhost,
	} {
		c.Env = append(c.Env, config.EnvName(name)+"="+value)
	}
	c.Env = append(c.Env, "TF_VAR_vhost="+vhost, "TF_VAR_rabbitmq_password="+broker.Password())
	return c
}

// natsExampleLine is a working directory with an example for NATS in it, and a server that has the stream EVENTS.
func natsExampleLine(t *testing.T, text string) *tftest.CLI {
	t.Helper()
	t.Parallel()
	server := natstest.New(t, natstest.Options{})
	_, js := server.Connect(t)
	if _, err := js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "EVENTS", Subjects: []string{"events.>"}}); err != nil {
		t.Fatal(err)
	}
	c := tftest.NewCLI(t, text)
	if strings.Contains(text, "required_providers") {
		c.Write("main.tf", text)
	}
	c.Env = append(c.Env, "REDELIVER_NATS_URL="+server.URL())
	return c
}

// redisExampleLine is a working directory with an example for Redis in it, and a server that has the stream events.
func redisExampleLine(t *testing.T, text string) *tftest.CLI {
	t.Helper()
	t.Parallel()
	server := redistest.New(t, redistest.Options{})
	if err := server.Connect(t).XGroupCreateMkStream(t.Context(), "events", "others", "0").Err(); err != nil {
		t.Fatal(err)
	}
	c := tftest.NewCLI(t, text)
	if strings.Contains(text, "required_providers") {
		c.Write("main.tf", text)
	}
	c.Env = append(c.Env, "REDELIVER_REDIS_URL="+server.URL())
	return c
}

// kafkaExampleLine is a working directory with an example for Kafka in it, and a cluster that has the topic events.
func kafkaExampleLine(t *testing.T, text string) *tftest.CLI {
	t.Helper()
	t.Parallel()
	cluster := kafkatest.New(t, kafkatest.Options{})
	cluster.CreateTopic(t, "events", 1, nil)
	c := tftest.NewCLI(t, text)
	if strings.Contains(text, "required_providers") {
		c.Write("main.tf", text)
	}
	c.Env = append(c.Env, "REDELIVER_KAFKA_BROKERS="+cluster.Address())
	return c
}

// sqsExampleLine is a working directory with an example for SQS in it, and an emulator of its own: examples share names.
func sqsExampleLine(t *testing.T, text string) *tftest.CLI {
	t.Helper()
	t.Parallel()
	testtier.Require(t, testtier.Server)
	if err := sqstest.Install(t.Context()); err != nil {
		t.Fatal(err)
	}
	service, err := sqstest.Start(t.Context(), sqstest.LocalAWSSQS)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = service.Stop() })
	c := tftest.NewCLI(t, text)
	if strings.Contains(text, "required_providers") {
		c.Write("main.tf", text)
	}
	key, secret := service.Credentials()
	c.Setenv("AWS_REGION="+service.Region(), "AWS_ENDPOINT_URL_SQS="+service.Endpoint(), "AWS_ACCESS_KEY_ID="+key, "AWS_SECRET_ACCESS_KEY="+secret, "AWS_ACCOUNT_ID="+service.Account())
	c.Setenv("AWS_ENDPOINT_URL_STS="+service.Endpoint(), "AWS_EC2_METADATA_DISABLED=true")
	return c
}
