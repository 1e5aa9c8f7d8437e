package compat_test

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/natstest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/redistest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/sqstest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

// sqsAddress is in the state and the manifests of SQS: an address of the tests' own on the loopback interface.
const sqsAddress = "127.202.102.50:14566"

func TestStateOnRabbitMQ(t *testing.T) {
	t.Parallel()
	broker := rmqtest.Shared(t)
	env := reach(t, broker, "compat")
	ca66f50.checkState(t, "rabbitmq", env)
	checkRabbitMQOutput(t, broker, "compat", env)
}

func TestStateOfAccessAndCustomTopology(t *testing.T) {
	t.Parallel()
	eachSince(t, b90bff2, checkRabbitMQ)
}

func checkRabbitMQ(t *testing.T, r release) {
	t.Helper()
	vhost := "compat-" + string(r) // the configuration creates it, and a user of the same name
	broker := rmqtest.Shared(t)
	t.Cleanup(func() {
		rmqtest.Request(t, broker, http.MethodDelete, "/api/vhosts/"+vhost, nil)
		rmqtest.Request(t, broker, http.MethodDelete, "/api/users/"+vhost, nil)
		rmqtest.Request(t, broker, http.MethodDelete, "/api/users/"+vhost+"-reader", nil)
	})
	env := rabbitMQEnv(broker)
	r.checkState(t, "rabbitmq", env)
	r.checkExport(t, "rabbitmq", env, []string{"--vhost", vhost}, openRabbitMQ(broker.AMQPURL(vhost)))
	if r.since(dc70f74c) {
		r.checkActionLog(t, env)
	}
	if r == latest {
		checkRetries(t, env, broker, vhost)
	}
}

func TestStateOnNATS(t *testing.T) {
	t.Parallel()
	eachSince(t, b90bff2, checkNATS)
}

func checkNATS(t *testing.T, r release) {
	t.Helper()
	server := natstest.New(t, natstest.Options{})
	_, js := server.Connect(t)
	events := jetstream.StreamConfig{Name: "EVENTS", Subjects: []string{"events.>"}}
	if _, err := js.CreateStream(t.Context(), events); err != nil {
		t.Fatal(err)
	}
	env := []string{"REDELIVER_NATS_URL=" + server.URL()}
	r.checkState(t, "nats", env)
	r.checkExport(t, "nats", env, []string{"--nats"}, openNATS(server.URL()))
	r.checkIgnoredDrift(t, "nats", env)
	r.checkRename(t, "nats", env, openNATS(server.URL()), natsMetadata{js})
}

func TestStateOnRedis(t *testing.T) {
	t.Parallel()
	eachSince(t, b90bff2, checkRedis)
}

func checkRedis(t *testing.T, r release) {
	t.Helper()
	server := redistest.New(t, redistest.Options{})
	client := server.Client()
	defer client.Close()
	if err := client.Do(t.Context(), "XADD", "events", "*", "data", "event").Err(); err != nil {
		t.Fatal(err)
	}
	env := []string{"REDELIVER_REDIS_URL=" + server.URL()}
	r.checkState(t, "redis", env)
	r.checkExport(t, "redis", env, []string{"--redis"}, openRedis(server.URL()))
	r.checkWaitingRetry(t, server)
	r.checkRename(t, "redis", env, openRedis(server.URL()), redisConsumers{client})
}

func TestStateOfShards(t *testing.T) {
	t.Parallel()
	broker := rmqtest.Shared(t)
	ca66f50.checkState(t, "rabbitmq-shards", reach(t, broker, "compat-shards"))
}

func TestStateOfBrokerDelayed(t *testing.T) {
	t.Parallel()
	ca66f50.checkState(t, "rabbitmq-delayed", reach(t, rmqtest.AtLeast(t, "4.3"), "compat-delayed"))
}

func TestStateOnSQS(t *testing.T) {
	t.Parallel()
	serveAt(t, sqsAddress, sqstest.Local(t).Endpoint())
	env := []string{
		"AWS_ACCESS_KEY_ID=test", "AWS_SECRET_ACCESS_KEY=test", "AWS_REGION=us-east-1",
		"AWS_ENDPOINT_URL=http://" + sqsAddress, "AWS_EC2_METADATA_DISABLED=true",
	}
	eachRelease(t, func(t *testing.T, r release) {
		r.checkState(t, "sqs", env)
		if r.since(b90bff2) {
			prefix := load(t, r.manifest("sqs", "payments")).Topic()
			r.checkExport(t, "sqs", env, []string{"--sqs", "--name-prefix", prefix}, openSQS())
		}
		if r.since(r5abc8bba) {
			r.checkIDTrails(t, env)
		}
		r.checkIgnoredDrift(t, "sqs", env)
		r.checkRename(t, "sqs", env, openSQS(), newSQSTags())
	})
}

// reach makes the vhost that the state names, and returns the environment that leads the provider to the broker.
func reach(t *testing.T, broker *rmqtest.Broker, vhost string) []string {
	t.Helper()
	path := "/api/vhosts/" + vhost
	testkit.WaitFor(t, func() (bool, string) { // a busy broker may time out, and is asked again
		status, answer := rmqtest.Request(t, broker, http.MethodPut, path, struct{}{})
		return status < http.StatusMultipleChoices, string(answer)
	})
	t.Cleanup(func() { rmqtest.Request(t, broker, http.MethodDelete, path, nil) })
	all := map[string]string{"configure": ".*", "write": ".*", "read": ".*"}
	if status, answer := rmqtest.Request(t, broker, http.MethodPut, "/api/permissions/"+vhost+"/"+broker.Username(), all); status >= http.StatusMultipleChoices {
		t.Fatalf("permissions in %s: %d %s", vhost, status, answer)
	}
	return rabbitMQEnv(broker)
}

func rabbitMQEnv(broker *rmqtest.Broker) []string {
	return []string{
		"REDELIVER_RABBITMQ_ENDPOINTS=" + broker.ManagementURL(),
		"REDELIVER_RABBITMQ_AMQP_ENDPOINTS=amqp://" + broker.Address(),
		"REDELIVER_RABBITMQ_USERNAME=" + broker.Username(), "REDELIVER_RABBITMQ_PASSWORD=" + broker.Password(),
	}
}

// serveAt passes requests on from a fixed address. Another run of the tests may have it, and is waited for.
func serveAt(t *testing.T, address, target string) {
	t.Helper()
	to, err := url.Parse(target)
	if err != nil {
		t.Fatal(err)
	}
	var listener net.Listener
	testkit.WaitFor(t, func() (bool, string) {
		listener, err = net.Listen("tcp", address)
		return err == nil, fmt.Sprint(err)
	})
	server := &http.Server{Handler: &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(to) }}}
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(func() { _ = server.Close() })
}

// checkState makes the objects of a release's configuration with this provider, which has to give the same manifests, and
// has it plan on the release's state, which has to find nothing to do.
func (r release) checkState(t *testing.T, name string, env []string) {
	t.Helper()
	now := r.newWorkspace(t, name, env)
	r.keepDefaults(t, name, now)
	now.Apply()
	manifests := manifestsOf(t, now)
	if len(manifests) == 0 {
		t.Fatal("the configuration has no output manifests")
	}
	if r.updating() {
		r.keep(t, read(t, filepath.Join(now.Dir, "terraform.tfstate")), name, "state.json")
		for topic, text := range manifests {
			r.keep(t, []byte(text), name, "manifests", topic+".json")
		}
	}
	for topic, text := range manifests {
		old := string(read(t, r.fixture(name, "manifests", topic+".json")))
		if text != old && text != withDefaultReplicas(t, old) {
			r.broken(t, "the manifest of %s in %s changed, from\n%s\nto\n%s", topic, name, old, text)
		}
	}
	then := r.newWorkspace(t, name, env)
	write(t, filepath.Join(then.Dir, "terraform.tfstate"), read(t, r.fixture(name, "state.json")))
	r.applyDefaults(t, then)
	if out, err := then.Try("plan", "-no-color", "-detailed-exitcode"); err != nil {
		r.broken(t, "their state of %s is not up to date with the same configuration: %v\n%s", name, err, out)
	}
}

// newWorkspace is a directory in which Terraform runs a release's configuration with this provider.
func (r release) newWorkspace(t *testing.T, name string, env []string) *tftest.CLI {
	t.Helper()
	c := tftest.NewCLI(t, "")
	c.Write("main.tf", string(read(t, r.fixture(name, "main.tf"))))
	c.Env = append(environment(), "CHECKPOINT_DISABLE=1", "TF_IN_AUTOMATION=1", "AWS_EC2_METADATA_DISABLED=true")
	c.Setenv(env...)
	return c
}

// environment is the tests' own without what configures the programs under test.
func environment() []string {
	return slices.DeleteFunc(os.Environ(), func(variable string) bool {
		return strings.HasPrefix(variable, "REDELIVER_") || strings.HasPrefix(variable, "TF_") || strings.HasPrefix(variable, "AWS_")
	})
}

// manifestsOf returns the output "manifests".
func manifestsOf(t *testing.T, c *tftest.CLI) map[string]string {
	t.Helper()
	var state struct {
		Outputs struct {
			Manifests struct {
				Value map[string]string `json:"value"`
			} `json:"manifests"`
		} `json:"outputs"`
	}
	if err := json.Unmarshal([]byte(c.Read("terraform.tfstate")), &state); err != nil {
		t.Fatal(err)
	}
	return state.Outputs.Manifests.Value
}

func TestMain(m *testing.M) {
	testkit.SetDefaultParallelism(6)
	tftest.Main(m)
}
