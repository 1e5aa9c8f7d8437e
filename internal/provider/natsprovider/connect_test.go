package natsprovider_test

import (
	"crypto/rand"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/natstest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testcert"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

func TestCredentials(t *testing.T) {
	t.Parallel()
	files := tftest.New(t)
	secret, user := "s"+rand.Text(), natstest.NewUserKey(t)
	pair := testcert.New(t)
	cert, key, certFile, keyFile := pair.Cert, pair.Key, pair.CertFile, pair.KeyFile
	tls := fmt.Sprintf("cert_file: %q, key_file: %q, ca_file: %[1]q, verify: true, timeout: 60", certFile, keyFile)
	client := fmt.Sprintf("ca_cert = %q, client_cert = %q, client_key = %q", certFile, cert, key)
	nkeyUsers := fmt.Sprintf("authorization { timeout: 60, users: [{nkey: %s}] }", user.Public)
	operator := natstest.NewOperator(t)
	creds := operator.Credentials(t, user, 0)
	for name, c := range map[string]struct{ server, attributes, secret string }{
		"password":  {fmt.Sprintf("authorization { timeout: 60, user: me, password: %q }", secret), fmt.Sprintf(`username = "me", password = %q`, secret), secret},
		"token":     {fmt.Sprintf("authorization { timeout: 60, token: %q }", secret), fmt.Sprintf("token = %q", secret), secret},
		"nkey":      {nkeyUsers, fmt.Sprintf("nkey_seed = %q", user.Seed), user.Seed},
		"creds":     {operator.Config, fmt.Sprintf("credentials = %q", files.Write("user.creds", creds)), user.Seed},
		"creds raw": {operator.Config, fmt.Sprintf("credentials = %q", creds), user.Seed},
		"tls":       {"tls {" + tls + "}", client, strings.Fields(key)[3]},
		"tls first": {"tls {" + tls + ", handshake_first: true }", client + ", tls_first = true", strings.Fields(key)[3]},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorkspace(t, natstest.Options{NoUsers: true, Config: c.server})
			w.Provider = fmt.Sprintf("nats = { url = %q, %s }", w.server.Address(), c.attributes)
			w.Configure(topic("a")).Apply().Omits(c.secret)
			w.State().Says("a-consumer").Omits(c.secret, "127.0.0.1")
			if name != "tls first" { // without the handshake, the client waits for its timeout
				w.Provider = fmt.Sprintf("nats = { url = %q }", strings.Replace(w.server.Address(), "//", "//me:wrong-secret@", 1))
				w.Configure(topic("a")).PlanFails().Says("Cannot connect to NATS").Omits("wrong-secret")
			}
		})
	}
}

// TestDocumentedPermissions runs Terraform as a user with only the subjects that the guide lists.
func TestDocumentedPermissions(t *testing.T) {
	w := setup(t)
	guide, err := os.ReadFile("../../../templates/guides/troubleshooting_nats.md")
	w.Must(err)
	_, list, _ := strings.Cut(string(guide), "```text")
	list, _, _ = strings.Cut(list, "```")
	url, err := w.server.SetUser(t.Context(), "terraform", `{publish: ["`+strings.Join(strings.Fields(list), `", "`)+`"], subscribe: ["_INBOX.>"]}`)
	w.Must(err)
	w.Provider = `nats = { url = "` + url + `" }`
	w.Configure(dlq(), orders()).Apply().Omits("not checked")
	w.Configure(dlq(), orders(`consumer = "new"`, `subjects = ["x"]`)).Apply().Omits("not checked")
	w.Apply("-destroy").Omits("not checked")
}

func TestPlanAsAReader(t *testing.T) {
	w := setup(t)
	w.Configure(dlq(), orders()).Apply()
	url, err := w.server.SetUser(t.Context(), "reader", `{subscribe: ["_INBOX.>"], publish: ["$JS.API.INFO",
		"$JS.API.STREAM.NAMES", "$JS.API.STREAM.LIST", "$JS.API.*.INFO.>", "$JS.API.CONSUMER.LIST.*"]}`)
	w.Must(err)
	w.Provider = `nats = { url = "` + url + `" }`
	w.Configure(dlq("max_messages = 9"), orders("max_ack_pending = 9"), topic("new")).Run(true, "plan").Omits("Warning")
}

// TestUnusedBrokersAreNotContacted is not parallel, because it sets the environment.
func TestUnusedBrokersAreNotContacted(t *testing.T) {
	w := newWorkspace(t, natstest.Options{})
	var connections atomic.Int32
	unused := httptest.NewUnstartedServer(http.NotFoundHandler())
	unused.Config.ConnState = func(net.Conn, http.ConnState) { connections.Add(1) }
	unused.Start()
	defer unused.Close()
	for name, value := range map[string]string{"ENDPOINTS": unused.URL, "AMQP_ENDPOINTS": "amqp://" + unused.Listener.Addr().String(), "USERNAME": "u", "PASSWORD": "p"} {
		t.Setenv("REDELIVER_RABBITMQ_"+name, value)
	}
	const sqs = `
sqs = { endpoint = %q, region = "eu-west-1", account_id = "000000000000", access_key = "k", secret_key = "s", max_retries = 0 }`
	w.Provider += fmt.Sprintf(sqs, unused.URL)
	w.Configure(dlq(), orders()).Apply()
	w.Apply("-destroy")

	used := httptest.NewServer(http.NotFoundHandler())
	defer used.Close()
	w.Provider = fmt.Sprintf(`nats = { url = "nats://%s" }`+sqs, unused.Listener.Addr(), used.URL)
	w.Configure(`resource "redeliver_sqs_dead_letter_queue" "a" { topic = "a" }`).Run(true, "plan")
	t.Setenv("REDELIVER_RABBITMQ_ENDPOINTS", used.URL)
	w.Configure(`resource "redeliver_rabbitmq_dead_letter_queue" "a" { topic = "a" }`).PlanFails().
		Says("Invalid RabbitMQ configuration", "REDELIVER_RABBITMQ_ENDPOINTS").Omits("was not checked")
	if n := connections.Load(); n > 0 {
		t.Errorf("an unused broker saw %d connection events", n)
	}
	w.Provider = ""
	w.Configure(dlq()).PlanFails().Says("No NATS server is configured")
}
