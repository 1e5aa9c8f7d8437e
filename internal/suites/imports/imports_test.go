package imports_test

import (
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const module = "github.com/redeliver/terraform-provider-redeliver/"

// batching is a leaf that the public API links. It is no part of the engine.
const batching = module + "internal/consumer/batching"

// Modules that only some packages may link, by the beginning of their packages' paths.
const (
	terraform  = "github.com/hashicorp/terraform-plugin"
	rabbitHole = "github.com/michaelklishin/rabbit-hole"
	amqp       = "github.com/rabbitmq/amqp091-go"
	aws        = "github.com/aws/"
	awsLambda  = "github.com/aws/aws-lambda-go"
	natsClient = "github.com/nats-io/"
	goRedis    = "github.com/redis/"
	franz      = "github.com/twmb/"
	otel       = "go.opentelemetry.io/"
	prometheus = "github.com/prometheus/"
	cobra      = "github.com/spf13/cobra"
)

// rule forbids the packages in dirs, and those below them, to link what begins with one of deny.
type rule struct {
	why    string
	dirs   []string
	except []string // last path elements of packages that the rule does not bind
	deny   []string
	allow  []string // packages that deny does not cover
}

var rules = []rule{
	{
		why:  "topology is pure: it knows no broker client and nothing else of this module",
		dirs: []string{"internal/topology"},
		deny: []string{terraform, rabbitHole, amqp, aws, natsClient, goRedis, franz, module},
	},
	{
		why:  "every client may load certificates, so what loads them links no client",
		dirs: []string{"internal/broker/tlsconfig"},
		deny: []string{terraform, rabbitHole, amqp, aws, natsClient, goRedis, franz},
	},
	{
		why:  "every client classifies connection errors, so what classifies them links only the standard library",
		dirs: []string{"internal/broker/connerr"},
		deny: []string{"github.com/", "golang.org/", otel},
	},
	{
		why:  "the public API links the protocol of waiting retries, so that links only the standard library",
		dirs: []string{"internal/retrying"},
		deny: []string{"github.com/", "golang.org/", otel},
	},
	{
		why: "rmqtest is what the others are tested with",
		dirs: []string{
			"internal/testkit/rmqtest", "internal/testkit/testproc", "internal/testkit/testnet",
			"internal/testkit/testtier",
		},
		deny: []string{terraform, rabbitHole, aws, module},
	},
	{
		why:  "the administration of a broker knows neither Terraform nor its own users",
		dirs: []string{"internal/broker/rabbitmq/rmqadmin", "internal/broker/rabbitmq/config", "internal/broker/sqs/sqsadmin", "internal/broker/nats/natsadmin", "internal/broker/redis/redisadmin", "internal/broker/kafka/kafkaadmin"},
		deny: []string{terraform, module + "internal/provider", module + "internal/broker/rabbitmq/migration", module + "internal/broker/rabbitmq/rmqtransfer", module + "internal/consumer", module + "redeliver"},
	},
	{
		why:  "what is shared over AMQP knows none of those who share it",
		dirs: []string{"internal/broker/rabbitmq/amqp"},
		deny: []string{
			terraform, rabbitHole, aws, module + "internal/provider", module + "internal/consumer", module + "internal/broker/rabbitmq/rmqtransfer",
			module + "internal/broker/rabbitmq/rmqadmin", module + "internal/broker/sqs/sqsadmin", module + "internal/testkit/rmqtest", module + "redeliver",
		},
	},
	{
		why:  "moving messages knows neither Terraform nor consumers",
		dirs: []string{"internal/broker/rabbitmq/rmqtransfer", "internal/broker/nats/natstransfer", "internal/broker/redis/redistransfer", "internal/broker/kafka/kafkatransfer"},
		deny: []string{terraform, module + "internal/provider", module + "internal/consumer", module + "redeliver"},
	},
	{
		why:  "the planner takes values: it links neither Terraform nor a client",
		dirs: []string{"internal/broker/rabbitmq/rmqplan"},
		deny: []string{terraform, rabbitHole, amqp, module + "internal/provider", module + "internal/broker/"},
	},
	{
		why: "a migration knows neither Terraform nor consumers",
		dirs: []string{
			"internal/broker/rabbitmq/migration", "internal/broker/rabbitmq/journal", "internal/broker/rabbitmq/ownpolicy",
		},
		deny: []string{terraform, module + "internal/provider", module + "internal/consumer", module + "redeliver"},
	},
	{
		why:  "the comparison with a broker is for every program that asks",
		dirs: []string{"internal/broker/verify", "internal/broker/rabbitmq/rmqverify"},
		deny: []string{terraform, module + "internal/provider", module + "internal/broker/rabbitmq/rmqtransfer", module + "internal/consumer", module + "redeliver"},
	},
	{
		why:  "the operator's command works without Terraform",
		dirs: []string{"internal/command", "internal/ops", "cmd"},
		deny: []string{terraform, module + "internal/provider", module + "internal/broker/rabbitmq/migration"},
	},
	{
		why:  "the summary of a plan contacts no broker",
		dirs: []string{"internal/plansummary"},
		deny: []string{terraform, rabbitHole, amqp, aws, natsClient, goRedis, franz, cobra},
	},
	{
		why:  "an operation on a topic is for every front end",
		dirs: []string{"internal/ops"},
		deny: []string{cobra, module + "internal/command"},
	},
	{
		why:  "the web page reaches brokers only through ops",
		dirs: []string{"internal/web"},
		deny: []string{terraform, rabbitHole, amqp, aws, natsClient, goRedis, franz, cobra, module + "internal/command"},
	},
	{
		why:  "the exporter reaches brokers only through ops",
		dirs: []string{"internal/exporter"},
		deny: []string{terraform, rabbitHole, amqp, aws, natsClient, goRedis, franz, cobra, module + "internal/command"},
	},
	{
		why:    "the sidecar reaches brokers only through its table",
		dirs:   []string{"internal/sidecar"},
		except: []string{"sidecarbrokers"},
		deny:   []string{terraform, rabbitHole, amqp, aws, natsClient, goRedis, franz, cobra, module + "internal/command"},
	},
	{
		why:  "the provider does not consume",
		dirs: []string{"internal/provider"},
		deny: []string{module + "internal/consumer"},
	},
	{
		why:  "a consumer declares nothing: it links neither Terraform nor a management client",
		dirs: []string{"redeliver", "internal/consumer"},
		deny: []string{
			terraform, rabbitHole, module + "internal/provider",
			module + "internal/broker/rabbitmq/rmqadmin", module + "internal/broker/sqs/sqsadmin", module + "internal/broker/nats/natsadmin", module + "internal/broker/redis/redisadmin",
			module + "internal/broker/kafka/kafkaadmin", module + "internal/testkit/rmqtest",
		},
	},
	{
		why:  "the engine and its transports leave messages in their queues: replay is none of theirs",
		dirs: []string{"internal/consumer"},
		deny: []string{module + "internal/broker/rabbitmq/rmqtransfer"},
	},
	{
		why:    "only the packages that open consumers replay",
		dirs:   []string{"redeliver"},
		except: []string{"rabbitmq", "sqs"},
		deny:   []string{module + "internal/broker/rabbitmq/rmqtransfer"},
	},
	{
		why:    "an application that does not want OpenTelemetry does not link it",
		dirs:   []string{"redeliver", "internal", "cmd"},
		except: []string{"redeliverotel", "metrictable"},
		deny:   []string{otel},
	},
	{
		why:    "an application that does not want Prometheus does not link its client",
		dirs:   []string{"redeliver", "internal/provider"},
		except: []string{"redeliverprom"},
		deny:   []string{prometheus},
	},
	{
		why:    "an application that does not use SQS does not link its SDK",
		dirs:   []string{"redeliver", "internal/consumer", "internal/broker/rabbitmq"},
		except: []string{"sqs", "sqstransport", "sqslambda"},
		deny:   []string{aws},
	},
	{
		why:    "a program that does not run on AWS Lambda does not link its library",
		dirs:   []string{"redeliver", "internal", "cmd"},
		except: []string{"sqslambda"},
		deny:   []string{awsLambda},
	},
	{
		why:    "an application that does not use RabbitMQ does not link its client",
		dirs:   []string{"redeliver", "internal/consumer"},
		except: []string{"rabbitmq", "rmqtransport"},
		deny:   []string{amqp},
	},
	{
		why:  "what replays on SQS does not link the client of RabbitMQ",
		dirs: []string{"internal/broker/sqs/sqstransfer"},
		deny: []string{amqp},
	},
	{
		why:   "what is shared over SQS knows none of those who share it",
		dirs:  []string{"internal/broker/sqs/sqsapi"},
		deny:  []string{terraform, amqp, module},
		allow: []string{module + "internal/broker/connerr", module + "internal/util/sleep"},
	},
	{
		why:  "brokers know nothing of each other",
		dirs: []string{"internal/broker/rabbitmq", "internal/topology/rmqtopology", "internal/provider/rmqprovider", "internal/ops/rmqops", "internal/consumer/rmqtransport"},
		deny: []string{module + "internal/broker/sqs/", module + "internal/provider/sqsprovider", aws, natsClient, goRedis, franz},
	},
	{
		why:  "brokers know nothing of each other",
		dirs: []string{"internal/broker/sqs", "internal/topology/sqstopology", "internal/provider/sqsprovider", "internal/ops/sqsops", "internal/consumer/sqstransport"},
		deny: []string{module + "internal/broker/rabbitmq/", module + "internal/provider/rmqprovider", amqp, natsClient, goRedis, franz},
	},
	{
		why:  "brokers know nothing of each other",
		dirs: []string{"internal/broker/nats", "internal/topology/natstopology", "internal/provider/natsprovider", "internal/ops/natsops", "internal/consumer/natstransport"},
		deny: []string{module + "internal/broker/rabbitmq/", module + "internal/broker/sqs/", amqp, aws, goRedis, franz},
	},
	{
		why:  "brokers know nothing of each other",
		dirs: []string{"internal/broker/redis", "internal/topology/redistopology", "internal/provider/redisprovider", "internal/ops/redisops", "internal/consumer/redistransport"},
		deny: []string{module + "internal/broker/rabbitmq/", module + "internal/broker/sqs/", amqp, aws, natsClient, franz},
	},
	{
		why: "brokers know nothing of each other",
		dirs: []string{
			"internal/broker/kafka", "internal/topology/kafkatopology", "internal/provider/kafkaprovider", "internal/ops/kafkaops", "internal/consumer/kafkatransport",
		},
		deny: []string{module + "internal/broker/rabbitmq/", module + "internal/broker/sqs/", amqp, natsClient, goRedis},
	},
	{
		why:    "an application that does not use Kafka does not link its client",
		dirs:   []string{"redeliver", "internal/consumer"},
		except: []string{"kafka", "kafkatransport"},
		deny:   []string{franz},
	},
	{
		why:    "an application that does not use Redis does not link its client",
		dirs:   []string{"redeliver", "internal/consumer"},
		except: []string{"redis", "redistransport", "redisstore"},
		deny:   []string{goRedis},
	},
	{
		why:   "the duplicate guard works on every broker, and links no transport",
		dirs:  []string{"redeliver/dedupe"},
		allow: []string{module + "internal/consumer/dependency", module + "internal/consumer/capacity"},
		deny:  []string{module + "internal/consumer", module + "internal/broker/redis"},
	},
	{
		why:    "an application that does not use NATS does not link its client",
		dirs:   []string{"redeliver", "internal/consumer"},
		except: []string{"nats", "natstransport"},
		deny:   []string{natsClient},
	},
	{
		why:  "no shipped package links the test kit, a suite or a generator",
		dirs: []string{"cmd", "redeliver", "internal/provider"},
		deny: []string{module + "internal/testkit", module + "internal/suites", module + "internal/gen"},
	},
}

func TestImports(t *testing.T) {
	t.Parallel()
	for _, pkg := range listPackages(t) {
		for _, r := range rules {
			if !r.binds(pkg.ImportPath) {
				continue
			}
			for _, dep := range pkg.Deps {
				if r.denies(dep) {
					t.Errorf("%s links %s: %s", pkg.ImportPath, dep, r.why)
				}
			}
		}
	}
}

// TestRedeliverIsALeaf is stricter than a rule: the packages below redeliver/ may import the engine.
func TestRedeliverIsALeaf(t *testing.T) {
	t.Parallel()
	for _, pkg := range listPackages(t) {
		if pkg.ImportPath != module+"redeliver" {
			continue
		}
		for _, dep := range pkg.Deps {
			if strings.HasPrefix(dep, module) && !isBelow(dep, module+"internal/topology") &&
				dep != batching && dep != module+"internal/retrying" && dep != module+"internal/consumer/capacity" {
				t.Errorf("%s links %s: it has types alone, which the engine imports", pkg.ImportPath, dep)
			}
		}
	}
}

func (r rule) binds(path string) bool {
	if slices.ContainsFunc(r.except, func(last string) bool { return strings.HasSuffix(path, "/"+last) }) {
		return false
	}
	return slices.ContainsFunc(r.dirs, func(dir string) bool { return isBelow(path, module+dir) })
}

func (r rule) denies(dep string) bool {
	if dep == batching || slices.Contains(r.allow, dep) {
		return false
	}
	if dep == module+"internal/testkit" && isBelow(module+r.dirs[0], dep) {
		return false // the test kit shares its root package
	}
	if slices.ContainsFunc(r.dirs, func(dir string) bool { return isBelow(dep, module+dir) }) {
		return false // its own kin
	}
	return slices.ContainsFunc(r.deny, func(prefix string) bool { return strings.HasPrefix(dep, prefix) })
}

func isBelow(path, dir string) bool { return path == dir || strings.HasPrefix(path, dir+"/") }

type listed struct {
	ImportPath string
	Deps       []string // all, without those of tests
}

func listPackages(t *testing.T) []listed {
	t.Helper()
	noteSources(t)
	cmd := exec.CommandContext(t.Context(), "go", "list", "-e", "-json=ImportPath,Deps", module+"...")
	var stderr strings.Builder
	cmd.Env, cmd.Stderr = append(os.Environ(), "GOWORK=off"), &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go list: %v\n%s", err, &stderr)
	}
	var all []listed
	for decoder := json.NewDecoder(strings.NewReader(string(out))); ; {
		var pkg listed
		if err := decoder.Decode(&pkg); errors.Is(err, io.EOF) {
			return all
		} else if err != nil {
			t.Fatal(err)
		}
		all = append(all, pkg)
	}
}

// noteSources looks at every source file, so that go test does not answer from its cache after one changed:
// it sees what a test itself opens, and not what go list reads.
func noteSources(t *testing.T) {
	t.Helper()
	err := filepath.WalkDir("../../..", func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.IsDir() && strings.HasPrefix(entry.Name(), ".") && !strings.HasPrefix(entry.Name(), "..") {
			return filepath.SkipDir
		}
		if strings.HasSuffix(path, ".go") {
			_, err = os.Stat(path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

// TestRulesNameExistingPackages finds a rule that a move has left without effect.
func TestRulesNameExistingPackages(t *testing.T) {
	t.Parallel()
	for _, r := range rules {
		for _, path := range slices.Concat(r.dirs, r.deny) {
			dir := strings.TrimPrefix(path, module)
			if _, err := os.Stat("../../../" + dir); err != nil && !strings.Contains(dir, ".") {
				t.Errorf("%s: %v", r.why, err)
			}
		}
	}
}

func TestRules(t *testing.T) {
	t.Parallel()
	if len(listPackages(t)) < 2 {
		t.Error("go list finds no packages: the rules check nothing")
	}
	sdk := rule{dirs: []string{"redeliver"}, except: []string{"sqs"}, deny: []string{aws}}
	for path, want := range map[string]bool{
		module + "redeliver":                    true,
		module + "redeliver/rabbitmq":           true,
		module + "redeliver/sqs":                false,
		module + "redelivery":                   false,
		module + "internal/broker/sqs/sqsadmin": false,
	} {
		if got := sdk.binds(path); got != want {
			t.Errorf("the rule binds %s: %v, want %v", path, got, want)
		}
	}
	if !sdk.denies(aws+"aws-sdk-go-v2/service/sqs") || sdk.denies("net/http") {
		t.Error("the rule denies the wrong packages")
	}
}
