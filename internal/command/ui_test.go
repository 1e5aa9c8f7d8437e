package command_test

import (
	"os"
	"os/signal"
	"strings"
	"syscall"
	"testing"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/commandtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
)

// ui starts the page and returns its link. When the test ends, Ctrl-C must stop it with exit code 0.
func (b *bundle) ui(args ...string) string {
	b.t.Helper()
	return b.uiUntil(os.Interrupt, args...)
}

func (b *bundle) uiUntil(stop os.Signal, args ...string) string {
	b.t.Helper()
	return commandtest.StartUI(b.t, b.command(append([]string{"ui", "--interval", "500ms"}, args...)...), stop)
}

func TestUIListensOnLoopbackUnlessTold(t *testing.T) {
	b := offline(t)
	b.run("ui", "--listen", ":0").exits(2).says("not a loopback address", "--allow-remote")
	b.run("ui", "--listen", "8080").exits(2).says("HOST:PORT")
}

func TestUIStopsOnHangup(t *testing.T) {
	if signal.Ignored(syscall.SIGHUP) {
		t.Skip("SIGHUP is ignored: run make test without nohup")
	}
	byName(t, nil).uiUntil(syscall.SIGHUP)
}

func TestUIWholeQueueAndFreshGuards(t *testing.T) {
	b := byName(t, map[string]amqp091.Table{"dead": nil, "mail": deadLettersTo("dead"), "sms": deadLettersTo("dead")})
	b.publish("sms", "sms1")
	b.reject("sms", "dead", 1)
	b.publish("dead", "stray")
	b.waitDepth("dead", 2)
	queue, run := uiClient(t, b.ui("mail", "--allow-writes"))
	if job := run("jobs/"+run("jobs", `{`+queue+`,"action":"replay","whole":true}`).ID+"/confirm", ""); job.Count != 1 {
		t.Errorf("replay: %+v", job)
	}
	sameIDs(t, "sms", b.drained("sms"), "sms1")

	queue, run = uiClient(t, b.ui("dead", "--allow-writes", "--interval", "1h"))
	if job := run("jobs", `{`+queue+`,"action":"purge"}`); job.Count != 1 {
		t.Errorf("purge preview: %+v", job)
	}
	sameIDs(t, "dead", b.drained("dead"), "stray")
	ch := rmqtest.Channel(t, b.broker, b.vhost)
	must(ch.QueueDelete("dead", false, false, false))(t)
	must(ch.QueueDeclare("dead", true, false, false, false, amqp091.Table{"x-queue-type": "quorum", "x-delivery-limit": 0}))(t)
	b.publish("dead", "fragile")
	if job := run("jobs", `{`+queue+`,"action":"summary"}`); !strings.Contains(job.Error, "may lose messages") {
		t.Errorf("a scan after the limit was set: %+v", job)
	}
}

func TestUIRefusesBadSharingFlags(t *testing.T) {
	b := offline(t)
	b.write("short", []byte("hunter2"))
	b.write("long", []byte("0123456789abcdef"))
	const proxy = "--public-url https://ops.test --proxy-secret-file long --user-header "
	for flags, want := range map[string]string{
		"--public-url ops.test":                   "write it like",
		"--public-url https://a:hunter2@ops.test": "write it like",
		"--public-url https://ops.test/a/../{b}":  "write it like",
		"--user-header X-User":                    "only together",
		"--link-token-file short":                 "openssl rand",
		"--action-log .":                          "cannot write",
		proxy + "Authorization":                   "not a header for a name",
		proxy + "X-User --link-token-file long":   "two secrets",
	} {
		b.run(strings.Fields("ui " + flags)...).exits(2).says(want).lacks("hunter2")
	}
}
