package rmqprovider_test

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/journal"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

const billing = `
resource "redeliver_rabbitmq_exchange" "billing" {
  name = "billing"
  type = "topic"
}
`

// subscriber is a topic of another team, which names the exchange billing in text.
func subscriber(name, more string) string {
	return fmt.Sprintf(`
resource "redeliver_rabbitmq_dead_letter_queue" %[1]q { topic = %[1]q }
resource "redeliver_rabbitmq_topic" %[1]q {
  name              = %[1]q
  dead_letter_queue = redeliver_rabbitmq_dead_letter_queue.%[1]s.name
  retry             = { delays = ["5s"] }
  %[2]s
}
`, name, more)
}

const toBilling = `bindings = [{ exchange = "billing", routing_key = "invoice.sent" }]`

func TestSubscriberOfARenamedExchange(t *testing.T) {
	t.Parallel()
	for name, config := range map[string]string{
		"inline":    subscriber("mail", toBilling),
		"exclusive": subscriber("mail", toBilling+"\nexclusive_bindings = true"),
		"resource": subscriber("mail", "") + `
resource "redeliver_rabbitmq_binding" "mail" {
  source      = "billing"
  destination = redeliver_rabbitmq_topic.mail.name
  routing_key = "invoice.sent"
}`,
	} {
		t.Run(name, func(t *testing.T) {
			b := setup(t)
			owner, mail := b.commandLine(b.provider+billing), b.commandLine(b.provider+config)
			owner.Apply()
			mail.Apply()
			owner.Edit(`name = "billing"`, `name = "finance"`)
			owner.Apply()
			tftest.ExpectNot(t, mail.Plan("-detailed-exitcode"), "Warning: Exchange")

			mail.Edit("invoice.sent", "invoice.*")
			tftest.Expect(t, mail.Apply(), `Exchange "billing" was renamed to "finance"`)
			b.sendTo("finance", "invoice.paid", 0, 20)
			b.sendTo("billing", "invoice.paid", 20, 40)
			b.holdsEach("mail", 40)
			mail.Plan("-detailed-exitcode")

			// A narrower key applies to both names.
			mail.Edit("invoice.*", "invoice.paid")
			mail.Apply()
			for _, exchange := range []string{"billing", "finance"} {
				tftest.ExpectNot(t, string(b.request("GET", "bindings/%s/e/"+exchange+"/q/mail", nil)), "invoice.*", "sent")
			}

			mail.Edit(`"billing"`, `"finance"`)
			tftest.Expect(t, mail.Plan(), `Apply deletes exchange "billing"`)
			mail.Apply()
			b.mustBeGone("exchanges/%s/billing")
			b.sendTo("finance", "invoice.paid", 0, 20)
			b.holdsEach("mail", 20)
			tftest.ExpectNot(t, owner.Plan("-detailed-exitcode"), "is pending")
		})
	}
}

func TestNewSubscriberOfARenamedExchange(t *testing.T) {
	b := setup(t)
	owner, mail := b.commandLine(b.provider+billing), b.commandLine(b.provider+subscriber("mail", toBilling))
	owner.Apply()
	mail.Apply()
	owner.Edit(`name = "billing"`, `name = "finance"`)
	owner.Apply()

	audit := b.commandLine(b.provider + subscriber("audit", toBilling))
	tftest.Expect(t, audit.Apply(), `Exchange "billing" was renamed to "finance"`)

	// The old exchange stays for the other subscriber, and a move can be undone.
	audit.Edit(`"billing"`, `"finance"`)
	tftest.ExpectNot(t, audit.Apply(), "Apply deletes exchange")
	audit.Edit(`"finance"`, `"billing"`)
	audit.Apply()

	b.sendTo("finance", "invoice.sent", 0, 20)
	b.sendTo("billing", "invoice.sent", 20, 40)
	b.holdsEach("audit", 40)
	b.holdsEach("mail", 40)
	audit.Apply("-destroy")
}

func TestAKilledRenameBackKeepsASubscribersRoutes(t *testing.T) {
	b := setup(t)
	p := newProxy(t, b.broker, "")

	// Each binding of mail gets its own record in the journal. Audit stays on the old name, which keeps it alive.
	const keys = 8
	bindings := fmt.Sprintf(`bindings = [for i in range(%d) : { exchange = "billing", routing_key = "key.${i}" }]`, keys)
	owner := b.commandLine(b.throughProxy(p) + billing)
	mail := b.commandLine(b.provider + subscriber("mail", bindings))
	owner.Apply()
	mail.Apply()
	b.commandLine(b.provider + subscriber("audit", toBilling)).Apply()

	owner.Edit(`name = "billing"`, `name = "finance"`)
	owner.Apply()
	mail.Edit(`"billing"`, `"finance"`)
	mail.Apply()

	// Every request fails once the first rename's record is deleted, which leaves the broker as a kill does.
	record := journal.RecordName(rmqplan.Step{Kind: rmqplan.Rename, From: "billing", To: "finance"})
	var isKilled atomic.Bool
	p.answer(func(w http.ResponseWriter, req *http.Request) bool {
		if isKilled.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
			return true
		}
		if req.Method == http.MethodDelete && strings.HasSuffix(req.URL.Path, "/"+record) {
			isKilled.Store(true)
		}
		return false
	})
	owner.Edit(`name = "finance"`, `name = "billing"`)
	_, _ = owner.Try("apply", "-auto-approve") // it fails unless that was its last request
	if !isKilled.Load() {
		t.Fatal("the apply did not delete the record")
	}

	p.answerNoMore()
	owner.Apply()
	mail.Apply()

	for i := range keys {
		b.sendTo("billing", fmt.Sprint("key.", i), i, i+1)
	}
	b.holdsEach("mail", keys)
}

func TestHandover(t *testing.T) {
	const topics = `
locals { topics = toset(["orders", "mail"]) }
resource "redeliver_rabbitmq_dead_letter_queue" "all" {
  for_each       = local.topics
  topic          = each.key
  adopt_existing = false
}
resource "redeliver_rabbitmq_topic" "all" {
  for_each          = local.topics
  name              = each.key
  dead_letter_queue = redeliver_rabbitmq_dead_letter_queue.all[each.key].name
  retry             = { delays = ["5s"] }
  adopt_existing    = false # topic
}
`
	b := setup(t)
	giver, taker := b.commandLine(b.provider+topics), b.commandLine(b.provider+topics)
	giver.Apply()
	b.subscribeToOrders()

	taker.Edit(`, "mail"`, "")
	tftest.Expect(t, taker.ApplyFails(), "already exists", "run terraform state rm there")
	taker.Edit("adopt_existing = false", "adopt_existing = true")
	taker.Edit("false # topic", "true")
	taker.Apply()

	giver.Edit(`"orders", `, "")
	tftest.Expect(t, giver.Plan(), `Topic "orders" is in use`, "terraform state rm ADDRESS")
	giver.Must("state", "rm", `redeliver_rabbitmq_topic.all["orders"]`,
		`redeliver_rabbitmq_dead_letter_queue.all["orders"]`)
	giver.Plan("-detailed-exitcode")
	taker.Plan("-detailed-exitcode")
}

func TestPermissionsOfOnePrefix(t *testing.T) {
	b := setup(t)
	as := func(write, read string) string {
		user, password := rmqtest.User(t, b.broker, b.vhost, "^orders", write, read, "management")
		return b.blockAt(b.broker.ManagementURL(), user, password, "")
	}
	config := orders(`retry = { strategy = "republish" }` + "\n" +
		`bindings = [{ exchange = "amq.topic", routing_key = "#" }]`)

	c := b.commandLine(as("^orders", "^orders|^amq.topic$") + config)
	tftest.Expect(t, c.PlanFails(), `may not write to exchange "amq.default"`)

	c.Configure(as("^orders|^amq.default$", "^orders") + config)
	tftest.Expect(t, c.PlanFails(), `may not bind to exchange "amq.topic"`)

	c.Configure(as("^orders|^amq.default$", "^orders|^amq.topic$") + config)
	c.Apply()
}
