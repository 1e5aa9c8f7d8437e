package command_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops/opsbrokers"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/sqstest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

func auditFile(t *testing.T) *bundle {
	t.Helper()
	b := offline(t)
	b.write("definitions.json", must(os.ReadFile("testdata/definitions.json"))(t))
	return b
}

func TestAuditFile(t *testing.T) {
	b := auditFile(t)
	b.golden("audit", b.run("audit", "--definitions", "definitions.json").exits(1).lacks("s3cr3t"))
	b.golden("audit-json", b.run("audit", "--definitions", "definitions.json", "--vhost", "shop", "--ignore", "dlq-expires", "-o", "json").exits(1))
}

func TestAuditIgnore(t *testing.T) {
	b := auditFile(t)
	ignoring := func(ids string) result { return b.run("audit", "--definitions", "definitions.json", "--ignore", ids) }
	ignoring("dlq-expires:orders.dlq@shop").exits(1).says("dlq-expires:orders.dlq@/", "1 ignored").lacks("orders.dlq@shop")
	ignoring("dlq-expires:orders.dlq,dead-letter-unroutable").exits(0).says("0 errors, 0 warnings, 3 ignored")
	ignoring("dlq-expires:orders").exits(1).says(`--ignore "dlq-expires:orders" matches no finding`)
	ignoring("dlq-expire").exits(2).says("names no rule", "dlq-expires")
}

func TestAuditErrors(t *testing.T) {
	b := auditFile(t)
	for args, want := range map[string]string{
		"":                           "choose one source",
		"--sqs --vhost shop":         "choose one source",
		"--all-vhosts --vhost shop":  "choose one source",
		"definitions.json":           "with --definitions",
		"--vhost a --name-prefix b":  "only with --sqs",
		"--definitions missing.json": "cannot read missing.json",
		"--definitions -":            "cannot read standard input: the file is empty",
		"--definitions definitions.json --vhost other": `definitions.json has no vhost "other"`,
	} {
		b.run(strings.Fields("audit " + args)...).exits(2).says(want)
	}
}

func TestAuditPrintsNamesAsText(t *testing.T) {
	b := offline(t)
	const name = "a\x1b[2J\u009b\u202e\n, @dlq"
	file := fmt.Sprintf(`{"queues": [{"vhost": %[1]s, "name": %[1]s, "arguments": {"x-dead-letter-exchange": %[1]s}}]}`, must(json.Marshal(name))(t))
	b.runWith(file, "audit", "--definitions", "-").exits(1).lacks("\x1b", "\u009b", "\u202e", "\n,")
	r := b.runWith(file, "audit", "--definitions", "-", "-o", "json").exits(1).lacks("\x1b", "\u009b", "\u202e")
	var got struct{ Findings []struct{ ID, Object string } }
	if err := json.Unmarshal([]byte(r.out), &got); err != nil || got.Findings[0].Object != name {
		t.Fatalf("%v in %s", err, r.out)
	}
	b.runWith(file, "audit", "--definitions", "-", "--ignore", got.Findings[0].ID).exits(0)
}

func TestAuditLive(t *testing.T) {
	b := setup(t)
	b.provision(b.spec())
	b.as(rmqtest.User(t, b.broker, b.vhost, "^$", "^$", "^$", "management"))
	b.run("audit", "--vhost", b.vhost).exits(0).says("Checked 6 queues: 0 errors, 0 warnings.").lacks("note:")
	must(rmqtest.Channel(t, b.broker, b.vhost).QueueDelete("orders-dlq", false, false, false))(t)
	b.run("audit", "--all-vhosts").exits(1).says("dead-letter-unroutable:orders@"+b.vhost, "are stuck",
		fmt.Sprintf("The audit covers only the vhosts that the user can see: %q.", b.vhost))
	b.run("audit", "--vhost", "missing").exits(2).says(`"missing"`)
}

func TestAuditSQS(t *testing.T) {
	b := setupSQS(t, sqstest.Local(t))
	audit := func(prefix string) result {
		return b.run("audit", "--sqs", "--region", b.service.Region(), "--name-prefix", prefix)
	}
	audit(b.spec.Topic).exits(0).says("Checked 3 queues: 0 errors, 0 warnings.",
		"note: SQS deletes a backlog after 4d", "note: SQS moves dead letters without their error")

	// A topic with the defaults of a new one gets no note.
	b.set(b.m.WorkQueue.URL, sqstopology.Attributes{
		sqstopology.AttrRetention:     "1209600",
		sqstopology.AttrRedrivePolicy: fmt.Sprintf(`{"deadLetterTargetArn":%q,"maxReceiveCount":50}`, b.m.DeadLetter.ARN),
	})
	audit(b.spec.Topic).exits(0).lacks("note:")

	// The prefix leaves out the dead-letter queue.
	source, dlq := "from-"+b.spec.Topic, "to-"+b.spec.Topic
	b.makeQueue(dlq, sqstopology.Attributes{sqstopology.AttrRetention: "3600"})
	b.makeQueue(source, sqstopology.Attributes{sqstopology.AttrRedrivePolicy: fmt.Sprintf(`{"deadLetterTargetArn":%q,"maxReceiveCount":3}`, b.spec.ARN(dlq))})
	audit(source).exits(1).says("dlq-retention-below-source:"+source+"@"+b.service.Region(), "Checked 1 queue: 1 error")

	b.reach(denying(t, b.service.Endpoint(), "/"+dlq))
	audit(source).exits(2).says("not checked:", "sqs:GetQueueAttributes", "incomplete").lacks("redrive-target-missing")

	b.reach(b.service.Endpoint())
	b.drop(b.spec.URL(dlq, b.service.Endpoint()))
	audit(source).exits(1).says("redrive-target-missing:" + source)
}

// denying returns a proxy for an emulator that denies the requests that contain text.
func denying(t *testing.T, endpoint, text string) string {
	t.Helper()
	proxy := httputil.NewSingleHostReverseProxy(must(url.Parse(endpoint))(t))
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if request, _ := httputil.DumpRequest(r, true); !strings.Contains(string(request), text) {
			proxy.ServeHTTP(w, r)
			return
		}
		w.WriteHeader(http.StatusForbidden)
		fmt.Fprint(w, `{"__type":"AccessDenied","message":"denied"}`)
	}))
	t.Cleanup(server.Close)
	return server.URL
}

func TestAuditGuideListsEveryRule(t *testing.T) {
	t.Parallel()
	guide := string(must(os.ReadFile("../../templates/guides/audit.md"))(t))
	for _, rule := range opsbrokers.AuditRules() {
		if !strings.Contains(guide, "| `"+string(rule)+"` |") {
			t.Errorf("the guide lacks rule %s", rule)
		}
	}
}
