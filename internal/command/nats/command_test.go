package nats_test

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
)

func TestVerifyAndStatus(t *testing.T) {
	f := setup(t)
	f.Run("verify orders.json", 0, "on NATS JetStream: OK (6 present)")
	f.Run("status orders.json", 0, "no problems found")
	f.Run("graph orders.json", 0, "orders-dlq", "orders-consumer")
	f.Run("manifest show orders.json", 0, "stream=orders", "ack_wait=30s")
	f.Run("permissions --role operator orders.json", 0, "$JS.API.STREAM.MSG.GET.orders-dlq")

	f.dead("orders-dlq", "orders", "a")
	_, err := f.js.Publish(t.Context(), "orders.created", nil)
	f.Must(err)
	f.Run("status orders.json", 1, "1 message and no consumers", "redeliver dlq summary orders.json")
	f.Run("dlq list orders.json", 0, "orders-dlq")

	c, err := f.js.Consumer(t.Context(), "orders", "orders-consumer")
	f.Must(err)
	config := c.CachedInfo().Config
	config.MaxDeliver = 3
	_, err = f.js.UpdateConsumer(t.Context(), "orders", config)
	f.Must(err)
	f.Must(f.js.DeleteStream(t.Context(), "orders-parked"))
	_, err = f.js.UpdateStream(t.Context(), jetstream.StreamConfig{Name: "orders-dlq", Subjects: []string{"other"}, Retention: jetstream.WorkQueuePolicy, MaxAge: time.Hour})
	f.Must(err)
	f.Run("verify orders.json", 1, "2 missing, 2 drifted", "max_deliver", "stuck", "subjects", "deletes messages after 1h")

	f.provision(spec("mail", "mail-dlq"))
	f.Run("verify mail.json", 1, "4 unknown", `may not subscribe to "_INBOX.redeliver.operator.mail.>"`)
	f.Run("status mail.json", 1, "not checked")
}

func TestFlags(t *testing.T) {
	f := setup(t)
	f.dead("orders-dlq", "orders", "a")
	for line, want := range map[string]string{
		"status --nats --sqs":                                    "cannot be combined",
		"status --nats --vhost shop":                             "cannot be combined",
		"audit --nats --sqs":                                     "choose one source",
		"status --nats":                                          `not subscribe to "_INBOX.redeliver.discovery.status.>"`,
		"status orders.json --sqs":                               "is not for the place",
		"import-config --nats --convention acemq":                "does not work on NATS",
		"dlq replay orders.json --keep-count":                    "--keep-count",
		"dlq replay orders.json --to-exchange x":                 "no exchanges",
		"dlq replay orders.json --routing-key mail":              "does not store it",
		"dlq purge orders-dlq --yes":                             "no such file",
		"dlq replay orders-dlq --nats-url " + f.server.Address(): "no such file",
		"verify orders.json --nats-url " + f.server.URL():        "contains credentials",
	} {
		f.Run(line, 2, want)
	}
	f.has("orders-dlq", "a")
}

func TestSharedDeadLetterQueue(t *testing.T) {
	f := setup(t)
	mail := f.provision(spec("mail", "orders-dlq"))
	f.dead("orders-dlq", "orders", "a", "b", "c", "d", "e")
	f.dead("orders-dlq", "mail", "m", "n")
	f.Run("dlq inspect orders.json", 0, "7 scanned, 5 shown", "the card was declined", "orders.created", "2 messages from other topics")
	f.Run("dlq summary orders.json", 0, "the card was declined")
	f.Run("dlq replay orders.json --dry-run", 0, "5 would be replayed")
	f.Run("dlq replay orders.json --limit 1", 0, "1 replayed", "6 left")
	f.Run(`dlq replay orders.json --where id=="c" --routing-key orders.fixed`, 0, "1 replayed")
	if got := f.stored("orders"); len(got) != 2 || got[0].Subject != "orders.created" || got[1].Subject != "orders.fixed" || got[0].Header[topology.HeaderAttempts] != nil {
		t.Errorf("replayed: %+v", got)
	}
	f.Run("dlq move orders.json --to orders-parked --limit 1", 0, "1 moved")
	f.Run(`dlq purge orders.json --yes --where id=="d"`, 0, "1 message deleted")
	f.Run("dlq purge orders.json", 2, "--yes")
	f.Run("dlq purge orders.json --yes", 0, "1 message deleted")
	f.Run("dlq replay orders.json --other-topics", 1, "2 failed", "routing key")
	f.has("orders-dlq", "m", "n")
	f.Run("parked replay orders.json", 0, "1 replayed")
	f.has("orders", "a", "c", "b")

	f.discovering(f.m, mail)
	f.dead("orders-dlq", "orders", "f")
	f.dead("orders-dlq", "gone", "g", "h")
	f.Run("status --nats-url "+f.server.Address(), 1, "2 topics in the NATS account")
	f.Run("graph orders-parked --nats", 0, "orders-dlq")
	f.Run("dlq inspect orders-dql --nats", 2, `did you mean "orders-dlq"`)
	f.Run("dlq purge orders --nats --yes", 2, "pass its own name")
	f.Run("dlq replay orders-dlq --nats", 1, "3 replayed, 2 failed", `queue "gone"`)
	f.has("mail", "m", "n")
	f.has("orders", "a", "c", "b", "f")
	f.Run("dlq purge orders-dlq --nats --yes", 0, "2 messages deleted")
	f.dead("orders-dlq", "mail", "o")
	f.Run("dlq purge orders.json --other-topics --yes", 0, "1 message deleted")
	f.has("orders-dlq")
}

func TestExportAndImport(t *testing.T) {
	f := setup(t)
	odd := deadLetter("orders-dlq", "orders", "odd")
	odd.Data = []byte{0, 0xff, '\n', 0x80}
	odd.Header["Tag"], odd.Header["tag"] = []string{"b", "a", "\xff", "base64:x"}, []string{"lower"}
	_, err := f.js.PublishMsg(t.Context(), odd)
	f.Must(err)
	f.dead("orders-dlq", "orders", "plain")
	f.Run("dlq export orders.json backup.jsonl", 0)
	f.Run("dlq purge orders.json --yes --exported backup.jsonl", 0, "2 messages deleted")
	f.Run("dlq import orders.json backup.jsonl", 0, "2 imported") // within the duplicate window of the originals
	f.Run("dlq import orders.json backup.jsonl --replay", 0, "2 imported")
	for _, stream := range []string{"orders-dlq", "orders"} {
		f.has(stream, "odd", "plain")
		got := f.stored(stream)[0]
		if !bytes.Equal(got.Data, odd.Data) || !slices.Equal(got.Header["Tag"], odd.Header["Tag"]) || got.Header.Get("tag") != "lower" {
			t.Errorf("stream %s has %+v", stream, got)
		}
	}
	for line, want := range map[string]string{
		`{"broker":"sqs","body":""}`:                                      "can be imported to NATS",
		`{"broker":"nats","body":"","headers":{"a":1}}`:                   "not text",
		`{"broker":"nats","body":"","headers":{"a":"x\ny"}}`:              "line break",
		`{"broker":"nats","body":"","headers":{"a b":"x"}}`:               "name is not valid",
		`{"broker":"nats","body":"` + strings.Repeat("x", 1<<20+1) + `"}`: "max_payload",
	} {
		f.Must(os.WriteFile(filepath.Join(f.Dir, "bad.jsonl"), []byte(`{"broker":"nats","body":"fine"}`+"\n"+line+"\n"), 0o600))
		f.Run("dlq import orders.json bad.jsonl", 2, "line 2", want, "nothing was published")
	}
	f.has("orders-dlq", "odd", "plain")
}

func TestExistingStream(t *testing.T) {
	f := setup(t)
	events, err := f.js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "EVENTS", Subjects: []string{"billing.>"}, MaxMsgs: 2})
	f.Must(err)
	_, err = events.CreateConsumer(t.Context(), jetstream.ConsumerConfig{Durable: "archive", MaxDeliver: 2})
	f.Must(err)
	_, err = f.js.CreateKeyValue(t.Context(), jetstream.KeyValueConfig{Bucket: "settings"})
	f.Must(err)
	s := spec("billing", "billing-dlq")
	s.ExistingStream = "EVENTS"
	m := f.provision(s)
	f.as(f.server.URLForRole(t, m, topology.AccessOperator))
	f.dead("billing-dlq", "billing", "a", "b", "c")
	f.Run("verify billing.json", 0, "deletes its oldest messages")
	f.Run("dlq replay billing.json", 2, "deletes its oldest messages", "--accept-loss")
	f.Run("dlq replay billing.json --limit 1", 0, "1 replayed", `also receive these messages: "archive"`)

	f.discovering(m)
	f.Run("dlq replay billing-dlq --nats --limit 1", 0, "1 replayed")
	f.has("EVENTS", "a", "b")
	f.has("billing-dlq", "c")
	f.Run("audit --nats", 1, "nats-max-deliver:EVENTS/archive", "nats-discard-old:EVENTS", "Checked 5 queues: 1 error, 1 warning")
	f.Run("audit --nats --ignore nats-max-deliver,nats-discard-old:EVENTS", 0)
	f.Run("audit --nats --name-prefix orders", 0, "Checked 3 queues")
	f.Run("import-config --nats", 0, `"EVENTS/billing-consumer"`, `max_deliver = "2"`, "refuses max_deliver")
}

// TestShoveDeadLetters: discovery cannot tell the convention, and shove records neither a subject nor our origin header.
func TestShoveDeadLetters(t *testing.T) {
	f := setup(t)
	s := spec("jobs", "orders-dlq")
	s.Convention, s.Subjects = topology.Shove, nil
	f.discovering(f.m, f.provision(s))
	msg, h := deadLetter("orders-dlq", "", ""), natstopology.Headers(topology.Shove)
	msg.Header = map[string][]string{natstopology.HeaderMessageID: {"j-dlq"}, h.OriginalQueue: {"jobs"}, h.RetryCount: {"3"}, h.Error: {"too slow"}}
	_, err := f.js.PublishMsg(t.Context(), msg)
	f.Must(err)
	f.Run("dlq inspect orders-dlq --nats", 0, "too slow")
	f.Run("dlq replay orders-dlq --nats", 0, "1 replayed")
	if got := f.stored("jobs"); len(got) != 1 || got[0].Header[h.RetryCount] != nil {
		t.Errorf("replayed: %+v", got)
	}
	f.has("orders-dlq")
}

func TestUI(t *testing.T) {
	f := setup(t)
	f.discovering(f.m)
	f.dead("orders-dlq", "orders", "a", "b", "c")
	_, err := f.js.UpdateConsumer(t.Context(), "orders", jetstream.ConsumerConfig{Durable: "orders-consumer", MaxDeliver: 3})
	f.Must(err)
	f.UsePage("nats-max-deliver:orders/orders-consumer")
	f.has("orders", "a")
	f.has("orders-dlq", "c")
}
