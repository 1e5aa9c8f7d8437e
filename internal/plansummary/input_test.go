package plansummary_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"unicode"

	"github.com/redeliver/terraform-provider-redeliver/internal/plansummary"
)

func TestOtherInputIsNamedAndNotQuoted(t *testing.T) {
	t.Parallel()
	const start = `{"format_version":"1.2","resource_changes":`

	for _, c := range []struct{ input, want string }{
		{" \n", "is empty"},
		{"PK\x03\x04\xffhush", "binary plan"},
		{"Terraform will perform hush", "not a JSON object"},
		{"[command]terraform show\n{}", "terraform_wrapper"},
		{`{"@level":"info"}` + "\n" + `{"@level":"hush"}`, "is the log"},
		{`{"version":4,"lineage":"hush"}`, "is a state"},
		{`{"format_version":"1.0"}`, "is a state"},
		{`{"encrypted_data":"hush"}`, "is encrypted"},
		{`{"format_version":"1.0","valid":true}`, "not a plan"},
		{`{"format_version":"2.0","planned_values":{}}`, "upgrade"},
		{start + `["hush`, "terraform show"},
		{start + `[]} hush`, "more text"},
		{start + `"hush"}`, "another type"},
		{start + `[{"address":"hush"}]}`, "lacks its address, type or actions"},
		{"\ufeff" + start + "[]}\r\n", "<nil>"},
	} {
		_, err := plansummary.Read([]byte(c.input))
		if got := fmt.Sprint(err); !strings.Contains(got, c.want) || strings.Contains(got, "hush") {
			t.Errorf("%q: got %s, want %s", c.input, got, c.want)
		}
	}
}

// outsideCode removes the code spans of a line as CommonMark finds them.
func outsideCode(line string) string {
	var out strings.Builder
	fence := 0
	for line != "" {
		run := len(line) - len(strings.TrimLeft(line, "`"))
		switch {
		case fence == 0 && run == 0:
			out.WriteByte(line[0])
		case fence == 0:
			fence = run
		case fence == run:
			fence = 0
		}
		line = line[max(1, run):]
	}
	return out.String() + strings.Repeat("`", fence)
}

var ownMarkup = regexp.MustCompile(`^(<details><summary>[\w ]+</summary>|</details>)\n$`)

func checkIsInert(t *testing.T, s plansummary.Summary) {
	if strings.ContainsFunc(s.Text()+s.Markdown(), func(r rune) bool { return r != '\n' && !unicode.IsPrint(r) }) {
		t.Errorf("a control character: %q", s.Text())
	}

	for line := range strings.Lines(s.Markdown()) {
		if ownMarkup.MatchString(line) {
			continue
		}

		prose := outsideCode(strings.TrimPrefix(line, "### "))
		if strings.ContainsAny(prose, "`*_[]<&@#|~$!/\\") || strings.Contains(prose, "www.") {
			t.Errorf("markup in %q", line)
		}
	}
}

func FuzzNamesStayText(f *testing.F) {
	for _, name := range []string{
		"a`b``c", "`", "<img src=x>", "[a](https://example.com) www.example.com", "@team #1 :tada:", "**a** _b_ | $c$",
		"a\n# b\r\n```", "\x1b[2J\u009b\u202e", `a\`, "<!--", "&lt;",
	} {
		f.Add(name)
	}

	f.Fuzz(func(t *testing.T, name string) {
		p := newPlan(t, "rabbitmq")
		p.edit("dead_letter_queue.failed", `"failed"`, p.encode(name))
		p.drift(payments, `"\"payments-dlq\""`, p.encode(p.encode(name)))
		p.edit(payments, `"payments"`, p.encode(name))
		p.at(payments).Address += "[" + name + "]"

		checkIsInert(t, p.summary())
	})
}

func FuzzRead(f *testing.F) {
	for _, broker := range brokers {
		p := newPlan(f, broker)
		p.drift("parked_queue.payments", "1", "2")
		p.edit("parked_queue.payments", "parked", "unread")
		p.set("parked_queue.payments", "after_sensitive", `{"topic":true}`)
		p.changes = []*change{p.at("parked_queue.payments")}
		f.Add(p.json())
	}

	f.Fuzz(func(t *testing.T, input []byte) {
		if s, err := plansummary.Read(input); err == nil {
			checkIsInert(t, s)
		}
	})
}

func TestNamesInProseAreNoReferences(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"GH-12", "a5c3785ed8", "95c36910"} {
		s := plansummary.Summary{Others: []plansummary.Resource{{Notes: []string{"It goes to " + name + " after 5s."}}}}
		if want := "It goes to `" + name + "` after 5s."; !strings.Contains(s.Markdown(), want) {
			t.Errorf("expected %q in:\n%s", want, s.Markdown())
		}
	}
}

func TestTooManyValuesAreRefused(t *testing.T) {
	t.Parallel()
	const start = `{"format_version":"1.2","resource_changes":[`

	for want, input := range map[string]string{
		"2,000,000 list items": start + strings.Repeat("{},", 2_000_000) + "{}]}",
		"8,000,000 keys":       start + "{" + strings.Repeat(`"":0,`, 8_000_000) + `"":0}]}`,
	} {
		if _, err := plansummary.Read([]byte(input)); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want a limit of %s", err, want)
		}
	}
}
