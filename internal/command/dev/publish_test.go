package dev

import (
	"slices"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
)

func TestPublish(t *testing.T) {
	t.Parallel()
	f, s := onRabbitMQ(t)
	f.save("a", s)
	f.up("a")
	const binary, exact = "\xff\xfe\x00\r\n", `{"n": 12345678901234567890, "s": "<é>"}`
	f.Write("binary", []byte(binary))
	f.Write("windows", []byte("\ufeff"+exact+"\r\n\r\n2\r\n"))
	f.Write("broken", []byte("1\n\n{\n}"))
	const publish = "publish a --routing-key order.created "
	for flags, want := range map[string]string{
		"": "exactly one", "--body x --jsonl windows": "exactly one", "--jsonl broken": "line 3 is not JSON",
		"--jsonl -": "no messages", "--jsonl windows --id 1": "leave --id out", "--body-file none": "reading none",
		"--body x --header x": "no colon", "--body x --routing-key other": "--routing-key",
		"--jsonl windows --delay 1s": "2 of 2 lines failed",
	} {
		f.Run(publish+flags, 2, want)
	}
	f.Run(publish+"--body {} --id first --header url:a:b --type Order", 0, "published first")
	f.Run(publish+"--body-file binary", 0)
	f.Run(publish+"--jsonl windows -o json", 0, `"line": 3`, `"failed": []`)
	piped := f.Command(publish + "--jsonl -")
	piped.Stdin = strings.NewReader("3")
	f.Must(piped.Run())

	got := rmqtest.Drain(t, rmqtest.Shared(t), s.VHost, "orders")
	var bodies []string
	for _, d := range got {
		bodies = append(bodies, string(d.Body))
	}
	if slices.Sort(bodies); !slices.Equal(bodies, []string{"2", "3", exact, "{}", binary}) {
		t.Fatalf("bodies: %q", bodies)
	}
	if d := got[0]; d.MessageId != "first" || d.Headers["url"] != "a:b" || d.Type != "Order" ||
		d.ContentType != "application/json" || got[1].ContentType != "" {
		t.Errorf("messages: %+v", got[:2])
	}
}

func TestPublishReportsEachLine(t *testing.T) {
	t.Parallel()
	f, s := onNATS(t, "")
	s.MaxMessageSize = 2048
	f.save("a", s)
	f.Run("publish a --body x", 2, "orders")
	f.up("a")
	f.Write("lines", []byte("1\n"+strings.Repeat("2", 4096)+"\n3"))
	out := f.Run("publish a --jsonl lines", 2, "1 of 3 lines failed; the first is line 2")
	if strings.Count(out, "published ") != 2 {
		t.Error(out)
	}
}

func TestPublishWarnsOfAnExport(t *testing.T) {
	t.Parallel()
	f, s := onRedis(t)
	f.save("a", s)
	f.up("a")
	f.Write("dead", []byte(`{"broker":"redis","properties":{"stream":"s","id":"1-0"},"body":"x"}`))
	f.Run("publish a --jsonl dead", 0, "is an export", "redeliver dlq import a dead --replay")
}
