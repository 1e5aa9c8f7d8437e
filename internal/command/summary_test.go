package command_test

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/sqstest"
)

func decoded[T any](r result) (value T) {
	r.t.Helper()
	if err := json.Unmarshal([]byte(r.out), &value); err != nil {
		r.t.Fatal(err, r.out, r.err)
	}
	return value
}

func TestSummaryAndGroups(t *testing.T) {
	b := setup(t)
	b.provision(b.spec())
	var msgs []amqp091.Publishing
	for i, id := range numbered("m", 6) {
		headers := amqp091.Table{"x-exception-message": fmt.Sprintf("order %d \x1b[31mnot found", i), "x-original-exchange": "shop", "x-original-routingKey": "order.paid"}
		if i%3 == 1 {
			headers = amqp091.Table{
				"MT-Reason": "fault", "MT-Fault-Message": "timeout", "MT-Fault-ExceptionType": "System.Exception",
				"MT-Fault-InputAddress": "rabbitmq://localhost/orders", "MT-Fault-Timestamp": fmt.Sprintf("2026-01-0%dT00:00:00.1234567Z", 5-i),
			}
		}
		msgs = append(msgs, amqp091.Publishing{MessageId: id, Headers: headers})
	}
	b.publish("orders", "rejected")
	b.waitDepth("orders", 1)
	b.reject("orders", "orders-dlq", 1)
	b.send("orders-dlq", msgs...)
	r := b.run("dlq", "summary", "orders.json").exits(0).lacks("\x1b")
	r.out, _, _ = strings.Cut(r.out, "note:") // notes depend on the broker's version
	b.golden("summary", r)
	groups := decoded[ops.Summary](b.run("dlq", "summary", "orders.json", "-o", "json").exits(0)).Groups
	if len(groups) != 3 || groups[1].Last.Sub(*groups[1].First) != 72*time.Hour {
		t.Fatalf("%+v", groups)
	}
	b.run("dlq", "purge", "orders.json", "--group", "nonsense", "--yes").exits(2).says("12 hexadecimal digits")
	b.run("dlq", "purge", "orders.json", "--reason", "", "--yes").exits(2).says("--reason is empty")
	b.run("dlq", "replay", "orders.json", "--group", groups[1].ID).exits(0).says("2 replayed")

	// A message that arrives during the prompt was not confirmed, and stays.
	term := b.terminal("dlq", "purge", "orders.json", "--group", groups[0].ID)
	term.waitFor("delete 4 matching messages", 1)
	msgs[0].MessageId = "late"
	b.send("orders-dlq", msgs[0])
	term.types("y\n")
	if out := term.exits(0); !contains(out, "4 messages deleted") {
		t.Error(out)
	}
	b.waitDepth("orders-dlq", 2)
	if left, replayed := b.drained("orders-dlq"), b.drained("orders"); !slices.Equal(left, []string{"rejected", "late"}) || !slices.Equal(replayed, []string{"m00001", "m00004"}) {
		t.Errorf("left %q, replayed %q", left, replayed)
	}
}

func TestKeysAndGzip(t *testing.T) {
	b := setup(t)
	b.provision(b.spec())
	var body bytes.Buffer
	w := gzip.NewWriter(&body)
	fmt.Fprint(w, `{"region":"eu"}`)
	w.Close()
	b.send("orders-parked", amqp091.Publishing{Body: []byte("plain")}, amqp091.Publishing{Body: body.Bytes()})
	key := decoded[ops.PeekView](b.run("parked", "inspect", "orders.json", "-o", "json").exits(0)).Messages[0].Key
	b.run("parked", "purge", "orders.json", "--key", key, "--yes").exits(0).says("1 message deleted")
	b.waitDepth("orders-parked", 1)
	b.run("parked", "inspect", "orders.json", "--where", `body.region == "eu"`).exits(0).says("shown decoded from gzip (15 bytes)", `"region": "eu"`)
}

func TestScansRefuseALowDeliveryLimit(t *testing.T) {
	b := setup(t)
	b.manifest(b.spec())
	b.queue("orders-dlq", amqp091.Table{"x-queue-type": "quorum", "x-delivery-limit": 0})
	b.publish("orders-dlq", "a", "b")
	for _, args := range [][]string{{"summary"}, {"export", "out.jsonl"}, {"purge", "--yes", "--where", `id == "a"`}} {
		b.run(slices.Concat([]string{"dlq", args[0], "orders.json"}, args[1:])...).exits(2).says("may lose messages", "--accept-loss")
	}
	if files := b.files("out.jsonl*"); len(files) > 0 {
		t.Errorf("a refused export left %q", files)
	}
	b.waitDepth("orders-dlq", 2)
}

func TestSQSSummaryAndGroups(t *testing.T) {
	b := setupSQS(t, sqstest.Faux(t))
	for i, failure := range []string{"order 1 not found", "timeout", "order 2 not found"} {
		b.putOne(b.m.DeadLetter.URL, fmt.Sprint(i), map[string]string{"x-redeliver-error": failure})
	}
	groups := decoded[ops.Summary](b.run("dlq", "summary", "orders.json", "-o", "json", "--limit", "3").exits(0)).Groups
	if len(groups) != 2 || groups[0].Count != 2 || groups[0].First == nil {
		t.Fatalf("%+v", groups)
	}
	b.run("dlq", "purge", "orders.json", "--group", groups[0].ID, "--yes").exits(0).says("2 messages deleted")
	if left := b.taken(b.m.DeadLetter.URL); !slices.Equal(left, []string{"1"}) {
		t.Errorf("left %q", left)
	}
}
