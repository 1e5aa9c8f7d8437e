package command_test

import (
	"bufio"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

func TestOnlyConfiguredBroker(t *testing.T) {
	t.Parallel()
	const nats, redis = "REDELIVER_NATS_URL=nats://127.0.0.1:1", "REDELIVER_REDIS_URL=redis://127.0.0.1:2"
	for name, c := range map[string]struct{ env, args, want string }{
		"NATS":           {nats + " AWS_PROFILE=work AWS_REGION=eu-west-1", "status", "127.0.0.1:1"},
		"Redis":          {redis, "dlq inspect orders", "127.0.0.1:2"},
		"audit":          {nats, "audit", "127.0.0.1:1"},
		"import":         {nats, "import-config", "127.0.0.1:1"},
		"AWS profile":    {"AWS_PROFILE=work AWS_REGION=eu-west-1", "status", "--management-url"},
		"two":            {nats + " " + redis, "status", "either --nats or --redis"},
		"flag":           {nats + " " + redis, "status --nats", "127.0.0.1:1"},
		"RabbitMQ too":   {nats + " REDELIVER_RABBITMQ_ENDPOINTS=http://127.0.0.1:3", "status", "no username"},
		"RabbitMQ flag":  {nats, "status --management-url http://127.0.0.1:3", "no username"},
		"vhost":          {nats, "audit --vhost shop", "--management-url"},
		"all vhosts":     {nats + " " + redis, "status --all-vhosts", "--management-url"},
		"purge confirms": {nats, "dlq purge orders --yes", "by its name, pass"},
	} {
		t.Run(name, func(t *testing.T) {
			b := offline(t)
			b.env = append(b.env, strings.Fields(c.env)...)
			b.run(strings.Fields(c.args)...).exits(2).says(c.want)
		})
	}
}

func TestMissingSettingsAreNamedTogether(t *testing.T) {
	b := offline(t)
	b.manifest(b.spec())
	const api, amqp, user, password = "--management-url", "--amqp-url", "--username", "--password-file"
	b.run("dlq", "inspect", "orders.json").exits(2).says(api, amqp, user, password)
	b.run("dlq", "inspect", "orders", "--username=me").exits(2).says(api, amqp, password).lacks(user)
	b.run("status").exits(2).says(api, user, password).lacks(amqp)
	b.run("consume", "orders.json", "--url=http://127.0.0.1:1").exits(2).says(amqp, user, password).lacks(api)
}

func TestConnectionFlagsAreCompleted(t *testing.T) {
	b := offline(t)
	b.run("__complete", "dlq", "inspect", "--nats").exits(0).says("--nats-url")
	b.run("help", "connection").exits(0).says("--nats-url", "--management-url")
	b.run("dlq", "inspect", "--help").exits(0).says("redeliver help connection")
	b.run("status", "--watch=false", "--insecure=false").exits(2).says("no username")
}

// mount writes the topics' manifests to the directory "manifests", as the kubelet updates a ConfigMap.
func (b *bundle) mount(version string, topics ...string) {
	b.t.Helper()
	dir := filepath.Join(b.dir, "manifests")
	old, _ := os.Readlink(dir + "/..data")
	testkit.Must(b.t, os.MkdirAll(dir+"/"+version, 0o700))
	for _, topic := range topics {
		b.manifest(b.spec(func(s *rmqtopology.Spec) { s.Topic = topic }))
		testkit.Must(b.t, os.Rename(b.dir+"/"+topic+".json", dir+"/"+version+"/"+topic+".json"))
	}
	testkit.Must(b.t, os.Symlink(version, dir+"/..data_tmp"))
	testkit.Must(b.t, os.Rename(dir+"/..data_tmp", dir+"/..data"))
	for _, topic := range topics {
		_ = os.Symlink("..data/"+topic+".json", dir+"/"+topic+".json") // the link of an old key exists
	}
	if old != "" {
		testkit.Must(b.t, os.RemoveAll(dir+"/"+old))
	}
}

func TestDirectoryOfManifests(t *testing.T) {
	b := offline(t)
	b.mount("..2026_01_01", "orders", "mails")
	b.write("manifests/README.md", []byte("text"))
	b.write("manifests/.hidden.json", []byte("text"))
	for _, dir := range []string{"manifests", "manifests/"} {
		if out := b.run("graph", dir).exits(0).out; strings.Count(out, "work queue") != 2 {
			t.Errorf("%s does not have two topics:\n%s", dir, out)
		}
		b.run("manifest", "validate", dir).exits(0).says("manifests/orders.json", "manifests/mails.json")
		b.run("consume", dir, "--follow", "--url=http://127.0.0.1:1").exits(2).says("{topic}")
	}
	// A directory may happen to have a topic's name.
	testkit.Must(t, os.Mkdir(b.dir+"/orders", 0o700))
	b.run("status", "orders/").exits(2).says("no *.json file")
	b.write("orders/package.json", []byte(`{"name": "orders"}`))
	b.run("status", "orders").exits(2).says("is not a file")
	b.run("status", "manifests", "--vhost=shop").exits(2).says("is not a file")
	b.run("dlq", "purge", "manifests", "--topic=orders", "--yes").exits(2).says("by its name, pass", "manifests/")
	b.run("dlq", "inspect", "manifests", "--topic=orders").exits(2).says("write manifests/")
}

// awaitLog starts a command, and returns a function that waits for a line of its log.
func (b *bundle) awaitLog(args ...string) func(text string) string {
	cmd := b.command(args...)
	lines := bufio.NewScanner(must(cmd.StderrPipe())(b.t))
	testkit.Must(b.t, cmd.Start())
	b.t.Cleanup(func() { _ = cmd.Wait() })
	return func(text string) string {
		b.t.Helper()
		for lines.Scan() {
			if strings.Contains(lines.Text(), text) {
				return lines.Text()
			}
		}
		b.t.Fatalf("the command ended without logging %q", text)
		return ""
	}
}

func TestServicesNoticeANewManifest(t *testing.T) {
	b := setup(t)
	b.provision(b.spec())
	b.mount("..2026_01_01", "orders")
	sidecar := b.awaitLog("consume", "manifests", "--follow", "--url=http://127.0.0.1:1/{topic}", "--listen=127.0.0.1:0")
	exporter := b.awaitLog("status", "manifests", "--listen=127.0.0.1:0", "--interval=100ms")
	sidecar("serving")
	_, address, _ := strings.Cut(exporter("serving"), "address=")
	b.mount("..2026_01_02", "orders", "mails")
	sidecar("manifests/mails.json")
	testkit.WaitFor(t, func() (bool, string) {
		response, err := http.Get("http://" + address + "/metrics")
		testkit.Must(t, err)
		defer response.Body.Close()
		metrics := string(must(io.ReadAll(response.Body))(t))
		return strings.Contains(metrics, `"mails"`), metrics
	})
}

func TestSidecarWarnsOfAnUnusedLogin(t *testing.T) {
	b := offline(t)
	b.mount("..2026_01_01", "orders")
	b.env = append(b.env, "AMQP_URL=amqp://service:secret@127.0.0.1:1", "REDELIVER_RABBITMQ_PASSWORD=secret")
	consume := []string{"consume", "manifests/", "--url=http://127.0.0.1:1", "--listen=no-port"} // ends the command
	const warning = "overrides the login"

	b.run(consume...).exits(2).lacks(warning)
	b.run(append(consume, "--username=admin")...).exits(2).lacks(warning)

	b.env = append(b.env, "REDELIVER_RABBITMQ_USERNAME=service")
	b.run(consume...).exits(2).lacks(warning)

	b.env = append(b.env, "REDELIVER_RABBITMQ_USERNAME=admin")
	b.run(consume...).exits(2).says(warning, "admin").lacks("secret")
}
