package findings_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/findings"
)

func expiry(queue, effect string) topology.Finding {
	return topology.Finding{
		Severity: topology.SeverityWarning, Object: queue, Effect: fmt.Sprintf(effect, queue),
		Cause: `Policy "cleanup" sets message-ttl to 60000.`, Fix: "Exclude the queue from that policy.",
	}
}

func TestOneCauseIsSaidOnceWithEachEffect(t *testing.T) {
	t.Parallel()
	loss := expiry("c-dlq", "RabbitMQ deletes the dead letters in %q after 1m.")
	loss.Loss = topology.LossPossible
	const moves = "RabbitMQ dead-letters the messages in %q after 1m."

	got := findings.Plain.Detail([]topology.Finding{expiry("a", moves), expiry("b", moves), loss, expiry("c", moves)})

	const want = `RabbitMQ deletes the dead letters in "c-dlq" after 1m.
RabbitMQ dead-letters the messages in "a" after 1m.
The same holds for 2 more: "b", "c".
Policy "cleanup" sets message-ttl to 60000.
Exclude the queue from that policy.`
	if got != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
}

func TestTheWorstComesFirst(t *testing.T) {
	t.Parallel()
	list := []topology.Finding{
		{Severity: topology.SeverityNote, Loss: topology.LossPossible, Effect: "5"},
		{Severity: topology.SeverityWarning, Effect: "4"},
		{Severity: topology.SeverityError, Effect: "3"},
		{Severity: topology.SeverityError, Loss: topology.LossPossible, Effect: "2"},
		{Severity: topology.SeverityWarning, Loss: topology.LossCertain, Effect: "1"},
	}

	if got := findings.Plain.Detail(list); got != "1\n2\n3\n4\n5" {
		t.Errorf("got %q", got)
	}
}

func TestANameThatEqualsAFigureFoldsNoEffects(t *testing.T) {
	t.Parallel()
	list := []topology.Finding{
		{Object: "10", Effect: `Queue "10" holds 10 messages.`},
		{Object: "20", Effect: `Queue "20" holds 20 messages.`},
	}

	if groups := findings.Fold(list); len(groups) != 2 {
		t.Errorf("got %v", groups)
	}
}

func TestLongListsWrap(t *testing.T) {
	t.Parallel()
	var list []topology.Finding
	for i := range 40 {
		list = append(list, expiry(fmt.Sprint("queue-", i), "Queue %q expires."))
	}

	printer := findings.Plain
	printer.Width = 60
	text := printer.Detail(list)

	for line := range strings.Lines(text) {
		if len(line) > 61 {
			t.Errorf("a line has %d columns: %s", len(line)-1, line)
		}
	}
	if n := strings.Count(text, `"queue-`); n != 40 {
		t.Errorf("%d queues are named:\n%s", n, text)
	}
}
