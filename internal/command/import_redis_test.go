package command_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/redistest"
)

// TestImportConfigRedis is here because this package builds the provider. Package redis has the other tests on Redis.
func TestImportConfigRedis(t *testing.T) {
	b := offline(t)
	server := redistest.New(t, redistest.Options{})
	conn := server.Connect(t)
	b.env = append(b.env, redisadmin.EnvName("url")+"="+server.URL())
	for stream, groups := range map[string]string{
		"orders": "redeliver", "{orders}-dlq": "redeliver", "{orders}-parked": "redeliver", "{gone}-dlq": "redeliver",
		"events": "archive billing", "{events}-billing-dlq": "redeliver", "logs": "archive", "jobs": "shove", "jobs-dlq": "redeliver",
		"mail": "sender", "{mail}-dlq": "redeliver",
		"{shared}-parked": "redeliver alerts", "history": "redeliver", "shared": "redeliver search", "a${b}%é/&": "redeliver",
		"bad name": "redeliver", "old-dlq": "shove",
	} {
		for group := range strings.FieldsSeq(groups) {
			must(conn.XGroupCreateMkStream(t.Context(), stream, group, "0").Result())(t)
		}
	}
	for _, command := range [][]any{
		{"xadd", "events", "*", "kind", "a", "data", "the body"},
		{"xadd", "plain", "*", "a", "b"},
		{"xadd", "history", "1700000000000", "payload", "acked long ago"},
		{"xgroup", "setid", "history", "redeliver", "$"},
	} {
		must(conn.Do(t.Context(), command...).Result())(t)
	}
	r := b.run("import-config", "--redis").exits(0).says("10 topics in", `"bad name/redeliver" is skipped`, `"plain" is skipped`, `"old-dlq" is skipped`)
	r.says(`"{shared}-parked/alerts" is skipped`, `"old-dlq/shove" is skipped`, `"bad name" is skipped`,
		`"events" is skipped: its topics refer to it as an existing one`).
		lacks(`"orders" is skipped`, `-dlq/redeliver" is skipped`)
	var trimmed []string
	for _, note := range regexp.MustCompile(`topic "(.*)": its consumers delete acked`).FindAllStringSubmatch(r.out, -1) {
		trimmed = append(trimmed, note[1])
	}
	if got := strings.Join(trimmed, " "); got != "a${b}%é/& orders" || strings.Count(r.out, "  existing_stream ") != 12 || !strings.Contains(r.out, `= "data"`) {
		t.Errorf("consumers would trim %q:\n%s", got, r.out)
	}
	if strings.Contains(r.out, "allow_message_loss") {
		t.Errorf("consumers would discard messages:\n%s", r.out)
	}
	// Six topics have no dead-letter queue yet.
	if out := b.planAt("{}", r.out); !strings.Contains(out, "Plan: 17 to import, 6 to add, 6 to change, 0 to destroy") {
		t.Errorf("the plan does more than add dead-letter queues:\n%s\n%s", out, r.out)
	}
}
