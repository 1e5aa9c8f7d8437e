package command_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
)

func TestSelectionsChangeOnlyTheirMessages(t *testing.T) {
	b := setup(t)
	b.provision(b.spec())
	for i := range 4 {
		b.send("orders-dlq", amqp091.Publishing{
			MessageId: fmt.Sprint(i), CorrelationId: fmt.Sprint("c", i),
			Body: fmt.Appendf(nil, `{"id":123456789012345670%d,"city":"K\u00f6ln-%[1]d"}`, i),
		})
	}
	b.send("orders-dlq", amqp091.Publishing{MessageId: "avro", Body: []byte("\x00\x00\x00\x00\x01\x0e")})
	b.waitDepth("orders-dlq", 5)
	b.write("o.avsc", []byte(`{"type":"record","name":"O","fields":[{"name":"id","type":"long"}]}`))
	b.run("dlq", "inspect", "orders.json", "--avro-schema", "o.avsc").exits(0).says(`"id": 7`, "decoded from avro")
	b.run("dlq", "summary", "orders.json", "--avro-schema", "o.avsc", "--by", "body.id").exits(0).says("body.id = 7")
	b.run("dlq", "replay", "orders.json", "--avro-schema", "o.avsc", "--where", "body.id == 7").exits(0).says("1 replayed")
	b.send("orders-dlq", amqp091.Publishing{MessageId: "a,b", Body: []byte("{}")}, amqp091.Publishing{MessageId: "a"})
	b.waitDepth("orders-dlq", 6)
	b.run("dlq", "export", "orders.json", "a.CSV", "--id", "a").exits(0).says("1 exported")
	b.run("dlq", "purge", "orders.json", "--exported", "a.CSV", "--yes").exits(2).says("the file is CSV")
	b.run("dlq", "import", "orders.json", "a.CSV").exits(2).says("the file is CSV")
	b.run("dlq", "replay", "orders.json", "--id", "a", "--id", "b").exits(0).says("1 replayed", `matches --id ["b"]`)
	b.run("dlq", "export", "orders.json", "-", "--id", "a").exits(1).says("0 exported")
	for flag, value := range map[string]string{
		"--where": "body.id == 1234567890123456700", "--search": "köln-1", "--correlation-id": "c2", "--id": "a,b",
	} {
		b.run("dlq", "purge", "orders.json", flag, "", "--yes").exits(2).says(flag + " is empty")
		b.run("dlq", "purge", "orders.json", flag, value, "--yes").exits(0).says("1 message deleted")
	}
	b.run("dlq", "replay", "orders.json", "--search", "").exits(2).says("--search is empty")
	if left := b.drained("orders-dlq"); !slices.Equal(left, []string{"3"}) {
		t.Errorf("left %q", left)
	}
}

func TestEmptyFilterIsAnError(t *testing.T) {
	b := offline(t)
	for _, field := range new(ops.Filters).Fields() {
		b.run("dlq", "replay", "orders.json", "--"+field.Flag, "").exits(2).says("--" + field.Flag + " is empty")
		b.run("retries", "dead-letter", "orders.json", "--"+field.Flag, " \r").exits(2).says("is empty")
	}
	b.runWith("\r\n", "dlq", "purge", "orders.json", "--id-file", "-", "--yes").exits(2).says("has no ids")
}

func TestRepeatedFilterIsAnError(t *testing.T) {
	b := offline(t)
	for _, flag := range []string{"--where", "--search", "--reason", "--older-than", "--newer-than", "--correlation-id"} {
		b.run("dlq", "purge", "orders.json", flag, "1h", flag, "2h", "--yes").exits(2).says(flag, "takes one value")
	}
}

func TestListsOfIDs(t *testing.T) {
	b := setup(t)
	b.provision(b.spec())
	b.publish("orders-dlq", "007", "a,b", "c", "d", "e")
	b.run("dlq", "replay", "orders.json", "--id", "c,d").exits(2).says("looks like a list", "--id-file")
	b.run("dlq", "replay", "orders.json", "--id", "c\r").exits(2).says("looks like a list")
	b.runWith("c d", "dlq", "replay", "orders.json", "--id-file", "-").exits(2).says("looks like a list")
	b.run("dlq", "export", "orders.json", "some.csv", "--id", "007", "--id", "a,b").exits(0)
	b.run("dlq", "purge", "orders.json", "--id-file", "some.csv", "--yes").exits(0).says("2 messages deleted")
	b.runWith("Please replay:\r\nc\r\nd\r\nx\r\n", "dlq", "replay", "orders.json", "--id-file", "-").exits(0).
		says("2 replayed", `"x"]`)
	b.runWith(`["e", "y"]`, "dlq", "replay", "orders.json", "--id-file", "-", "--dry-run").exits(0).says(`["y"]`)
	// The message has no time, so it may be seconds old.
	purge := []string{"dlq", "purge", "orders.json", "--older-than", "7d", "--older-than", "7d", "--yes"}
	b.run(purge...).exits(1).says("0 messages deleted", "run inspect with the same filters and --include-undecided")
	b.run(append(purge, "--include-undecided", "--action-log", "log")...).exits(0).says("1 message deleted")
	if log := string(must(os.ReadFile(filepath.Join(b.dir, "log")))(t)); !strings.Contains(log, `"include-undecided"`) {
		t.Errorf("the action log has %s", log)
	}
}

func TestCopiedListIsReadWholeOrRefused(t *testing.T) {
	b := setup(t)
	b.provision(b.spec())
	b.publish("orders-dlq", "101", "102", "103")
	replay := []string{"dlq", "replay", "orders.json", "--id-file", "-"}

	b.runWith("[101,102,103", replay...).exits(2).says("cannot tell the ids")
	b.runWith("a b c", replay...).exits(2).says("write one id on each line of the file")
	b.runWith(strings.Repeat("x\n", 1000), replay...).exits(0).says(`"x"] and 990 more`)
	b.runWith("[101,102,103]", replay...).exits(0).says("3 replayed")
}

func TestReadingIgnoresAnEmptyFilter(t *testing.T) {
	b := setup(t)
	b.provision(b.spec())
	b.publish("orders-dlq", "a")

	for _, command := range []string{"inspect", "summary"} {
		b.run("dlq", command, "orders.json", "--reason=", "--where=", "--older-than=", "--newer-than=").exits(0)
		b.run("dlq", command, "orders.json", "--id=a,b").exits(0).says("looks like a list")
		b.run("dlq", command, "orders.json", "--reason=a", "--reason=").exits(0).says("only the last value")
		for _, flag := range []string{"--search=", "--search= ", "--id=", "--correlation-id=", "--group=", "--key="} {
			b.run("dlq", command, "orders.json", flag).exits(2)
		}
	}
	b.run("dlq", "export", "orders.json", "-", "--reason=").exits(2).says("--reason is empty")
}
