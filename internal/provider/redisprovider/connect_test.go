package redisprovider_test

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/redistest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testcert"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

func TestTLSAndSecrets(t *testing.T) {
	t.Parallel()
	pair := testcert.New(t)
	cert, key, certFile := pair.Cert, pair.Key, pair.CertFile
	w := newWorkspace(t, redistest.Options{TLS: &pair})
	connect := func(password, client string) *tftest.Workspace {
		w.Provider = fmt.Sprintf(`redis = { url = "rediss://%s", username = "default", password = %q, ca_cert = %q, %s }`, w.server.TLSAddress(), password, certFile, client)
		return w.Configure(topic("a"))
	}
	client, secrets := fmt.Sprintf("client_cert = %q, client_key = %q", cert, key), []string{w.server.Password(), strings.Fields(key)[3], "127.0.0.1"}
	connect(w.server.Password(), client).Apply().Omits(secrets...)
	w.State().Says("stream_settings").Omits(secrets...)
	connect(w.server.Password(), "").PlanFails().Says("Cannot connect to Redis")
	connect("wrong-secret", client).PlanFails().Says("check the user and password").Omits("wrong-secret")
}

// TestDocumentedPermissions runs Terraform as a user with only the rules that the guide lists. They forbid CONFIG.
func TestDocumentedPermissions(t *testing.T) {
	w := setup(t, "--appendonly", "no")
	guide, err := os.ReadFile("../../../templates/guides/troubleshooting_redis.md")
	w.Must(err)
	_, rules, _ := strings.Cut(string(guide), "```text")
	rules, _, _ = strings.Cut(rules, "```")
	_, err = w.server.SetUser(t.Context(), "terraform", rules)
	w.Must(err)
	w.Provider = fmt.Sprintf(`redis = { url = "redis://%s", username = "terraform", password = %q }`, w.server.Address(), w.server.Password())
	w.Configure(dlq(), orders()).Apply().Omits("Warning")
	w.Configure(dlq(), orders(`group = "new"`)).Apply().Omits("not checked")
	w.Apply("-destroy").Omits("Warning")
}

func TestPlanAsAReader(t *testing.T) {
	w := setup(t)
	w.Configure(topic("a", `group = "old"`), topic("b", `group = "old"`)).Apply()
	w.publish("a", "b")
	w.receives("a", "old", 1)
	w.receives("b", "old", 1)
	_, err := w.server.SetUser(t.Context(), "reader", "~* +@read +@connection")
	w.Must(err)
	w.Provider = fmt.Sprintf(`redis = { url = "redis://%s", username = "reader", password = %q }`,
		w.server.Address(), w.server.Password())
	w.Configure(topic("a"), topic("b"), dlq()).Run(true, "plan").Says("takes over the 1 pending").Omits("not checked")
}

// TestUnusedBrokersAreNotContacted is not parallel, because it sets the environment.
func TestUnusedBrokersAreNotContacted(t *testing.T) {
	w := newWorkspace(t, redistest.Options{})
	var connections atomic.Int32
	unused := httptest.NewUnstartedServer(http.NotFoundHandler())
	unused.Config.ConnState = func(net.Conn, http.ConnState) { connections.Add(1) }
	unused.Start()
	defer unused.Close()
	address := unused.Listener.Addr().String()
	for name, value := range map[string]string{"ENDPOINTS": unused.URL, "AMQP_ENDPOINTS": "amqp://" + address, "USERNAME": "u", "PASSWORD": "p"} {
		t.Setenv("REDELIVER_RABBITMQ_"+name, value)
	}
	t.Setenv("REDELIVER_NATS_URL", "nats://"+address)
	w.Provider += fmt.Sprintf("\n"+`sqs = { endpoint = %q, region = "eu-west-1", account_id = "000000000000", access_key = "k", secret_key = "s" }`, unused.URL)
	w.Configure(dlq(), orders()).Apply()
	w.Apply("-destroy")

	t.Setenv("REDELIVER_NATS_URL", "")
	w.Provider = `redis = { url = "redis://` + address + `" }`
	w.Configure(`resource "redeliver_nats_dead_letter_queue" "a" { topic = "a" }`).PlanFails().Says("No NATS server is configured")
	if n := connections.Load(); n > 0 {
		t.Errorf("an unused broker saw %d connection events", n)
	}
	w.Provider = ""
	w.Configure(dlq()).PlanFails().Says("No Redis server is configured")
}

// TestStoppedServer is not parallel, so that no other test of this package takes the port.
func TestStoppedServer(t *testing.T) {
	w := newWorkspace(t, redistest.Options{})
	w.server.Kill()
	w.Configure(dlq()).Run(true, "plan").Says("was not checked against Redis", "Cannot connect to Redis").Omits(w.server.Password())
	if n := clientLog.Load(); n > 0 {
		t.Errorf("the client logged %d lines", n)
	}
}

func TestSentinel(t *testing.T) {
	w := setup(t)
	replica := w.server.NewReplica(t, redistest.Options{})
	sentinel, failover := w.server.NewSentinel(t, "sentinel-secret")
	connect := func(url, password string, resources ...string) *tftest.Workspace {
		w.Provider = fmt.Sprintf(`redis = { url = %q, password = %q, sentinel_password = %q }`,
			url, w.server.Password(), password)
		return w.Configure(append(resources, topic("a"))...)
	}
	url := "redis+sentinel://" + sentinel + "/" + redistest.MasterName
	connect(url, "sentinel-secret").Apply()
	w.State().Omits("sentinel-secret")
	connect(url, "wrong-secret").PlanFails().Says("check sentinel_username").Omits("wrong-secret")
	connect(url+"-typo", "sentinel-secret").PlanFails().Says("know no such master")
	connect("redis://"+replica.Address(), "", topic("b")).PlanFails().Says("is a replica")

	w.server.Kill()
	failover()
	// The first sentinel of this list does not answer.
	url = strings.Replace(url, "//", "//"+w.server.Address()+",", 1)
	connect(url, "sentinel-secret", topic("b")).Apply().Says("1 added, 0 changed")
}
