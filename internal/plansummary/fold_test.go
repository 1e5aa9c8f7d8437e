package plansummary_test

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/plansummary"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
)

// manyTopics returns a plan with n copies of the topic payments. The parameter edit changes one of them.
func manyTopics(t *testing.T, n int, edit func(p *plan, i int)) plansummary.Summary {
	all := newPlan(t, "rabbitmq")
	all.changes = nil

	for i := range n {
		p := newPlan(t, "rabbitmq")
		edit(p, i)

		name := fmt.Sprintf("topic%03d", i)
		for _, c := range p.changes {
			if strings.HasSuffix(c.Address, ".payments") {
				var twin change
				testkit.Must(t, json.Unmarshal(p.replaced(c, "payments", name), &twin))
				all.changes = append(all.changes, &twin)
			}
		}
	}
	return all.summary()
}

func setRetries(p *plan, n int) {
	p.edit(payments, `"max_retries":10`, fmt.Sprintf(`"max_retries":%d`, n),
		`\"max_retries\": 10`, fmt.Sprintf(`\"max_retries\": %d`, n))
}

func TestEqualEditsFitOnOneScreen(t *testing.T) {
	t.Parallel()
	s := manyTopics(t, 40, func(p *plan, _ int) { setRetries(p, 12) })

	text := s.Text()
	if strings.Count(text, "\n") > 24 || strings.Count(text, "topic039") != 2 || len(s.Topics) != 40 {
		t.Errorf("%d topics:\n%s", len(s.Topics), text)
	}
}

func TestDifferentEffectsStayApart(t *testing.T) {
	t.Parallel()
	text := manyTopics(t, 40, func(p *plan, i int) {
		setRetries(p, 12+i%2)
		if i == 30 {
			p.edit("dead_letter_queue.payments", `"extra_arguments":null`, `"extra_arguments":{"x-message-ttl":5}`,
				`"x-queue-type":`, `"x-message-ttl":"5","x-queue-type":`)
		}
	}).Text()

	if !strings.HasPrefix(text, "Possible loss: queue topic030-dlq") || strings.Count(text, "\nTopic ") != 3 {
		t.Error(text)
	}
}

func TestMaskedTopicsAreCounted(t *testing.T) {
	t.Parallel()
	text := manyTopics(t, 3, func(p *plan, _ int) {
		setRetries(p, 12)
		p.set(payments, "after_sensitive", `{"name":true}`)
	}).Text()

	if !strings.Contains(text, "The same holds for 2 more") {
		t.Error(text)
	}
}

func TestMarkdownFitsIntoAComment(t *testing.T) {
	t.Parallel()
	s := manyTopics(t, 200, func(p *plan, i int) {
		p.edit(payments, limit(strconv.Itoa(100+i))...)
		p.edit("hold_ladder.payments", "30s", fmt.Sprint(31+i, "s"))
		if i == 199 {
			p.act("parked_queue.payments", "delete")
			p.at("parked_queue.payments").Change["before"] = p.replaced(p.at("parked_queue.payments").Change["before"],
				`"delete_non_empty":false`, `"delete_non_empty":true`)
		}
	})

	comment := s.Markdown()
	if len(comment) > 65536 || !strings.HasPrefix(comment, "### Loss: queue `topic199-parked`") {
		t.Errorf("%d bytes: %s", len(comment), comment[:200])
	}
	if !strings.Contains(comment, "</details>\n\nThis comment lacks") {
		t.Errorf("it ends with %s", comment[len(comment)-400:])
	}
}
