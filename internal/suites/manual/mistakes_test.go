package manual

import (
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
)

// TestSeededMistakes checks each block twice: as it stands, and with one text replaced.
func TestSeededMistakes(t *testing.T) {
	testtier.Slow(t)
	t.Parallel()
	const list = "list \"redeliver_sqs_topic\" \"a\" {\nconfig { name_prefix = \"a\" }\n}"
	const identity = "import {\nto = redeliver_rabbitmq_vhost.a\nidentity = { name = \"a\" }\n}"
	cases := []struct{ language, code, right, wrong, want string }{
		{"hcl", `retry = { delays = ["5s"] }`, "]", "", "Missing item separator"},
		{"hcl", `retry = { delays = ["5s"] }`, "5s", "soon", "soon"},
		{"hcl", `retry = { max_retries = 3 }`, "max_retries", "tries", `"tries"`},
		{"hcl", `bindings = [{ exchange = "a", routing_key = "b" }]`, "routing_key", "key", `"key"`},
		{"hcl", `queue_type = "quorum"`, "queue_type", "sort", `"sort"`},
		{"hcl", `provider "redeliver" { sqs = { region = "eu-west-1" } }`, "region", "zone", `"zone"`},
		{"hcl", `resource "aws_a" "a" { b = redeliver_sqs_topic.a.arn }`, "arn", "urn", `"urn"`},
		{"hcl", list, "name_prefix", "prefix", `"prefix"`},
		{"hcl", identity, "name", "title", `"title"`},
		{"go", `cfg.Consumer = redeliver.Config{Workers: 2}`, "Workers", "Threads", "Threads"},
		{"go", "package a\nimport \"os\"\nvar _ = os.Args", "os.Args", "1", "not used"},
		{"sh", `echo "a"`, `a"`, "a", "bash"},
		{"sh", "make demo # no target", "demo", "show", `"show"`},
		{"sh", "A=b redeliver dlq replay a \\\n --limit 1 >out 2>&1", "limit", "most", "--most"},
		{"sh", "cat a | redeliver dlq replay a", "replay", "again", "again"},
		{"sh", "redeliver dlq export a b", " b", "", "redeliver dlq export"},
		{"sh", "redeliver permissions a --role consumer", "--role", "", `"role"`},
		{"sh", `redeliver dlq inspect a --where 'body.a == "b"'`, "==", "=", "--where"},
		{"console", "$ redeliver dlq replay a --limit 1\nit's done", "1", "few", "few"},
		{"json", `{"a": 1}`, "1", "1,", "JSON"},
		{"json", `{}`, "json", "text", "nothing checks"},
		{"yaml", "a: [b]", "]", "", "yaml"},
		{"yaml", "services: {a: {image: redeliver, command: [dev, up, a]}}", "up", "down", "down"},
		{"python", "print(1)", ")", "", "SyntaxError"},
	}

	var page strings.Builder
	for _, c := range cases {
		const marker = "<!-- part of: redeliver_rabbitmq_topic -->\n"
		text := "```" + c.language + "\n" + c.code + "\n```\n"
		page.WriteString(marker + text + marker + strings.Replace(text, c.right, c.wrong, 1))
	}
	blocks := parsePage("page.md", page.String())
	check(t, blocks)

	for i, c := range cases {
		if right := blocks[2*i]; len(right.faults) > 0 {
			t.Errorf("%q: got %q, want no fault", right.code, right.faults)
		}
		if wrong := blocks[2*i+1]; !strings.Contains(strings.Join(wrong.faults, "\n"), c.want) {
			t.Errorf("%q: got %q, want a fault with %q", wrong.code, wrong.faults, c.want)
		}
	}
}

func TestAMarkerCoversOneBlock(t *testing.T) {
	t.Parallel()
	blocks := parsePage("page.md", "<!-- unchecked: a diagram -->\n\n```text\n```\n\n```text\n```\n")

	if blocks[0].markers["unchecked"] != "a diagram" || len(blocks[1].markers) > 0 {
		t.Errorf("got %v and %v, want only the first block marked", blocks[0].markers, blocks[1].markers)
	}
}
