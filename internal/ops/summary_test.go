package ops

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer/jsonl"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

func TestErrorsAreNormalised(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"order 17 timed out after 1.5s":                      "order # timed out after #",
		"user abcdefab-ABCD-abcd-abcd-abcdefabcdef is gone":  "user # is gone",
		"dial tcp 10.0.0.7:5432: refused\nsecond line":       "dial tcp #: refused; second line",
		"cus_Nff123 at 2026-01-02T03:04:05.6+01:00":          "cus_# at #",
		"balance -5 of order-7 for a.b@example.com deadbeef": "balance # of order-# for # #",
		"card declined": "card declined",
	} {
		if got := defaultGrouping.groupOf(&Message{DeadMessage: redeliver.DeadMessage{LastError: text}}).Error; got != want {
			t.Errorf("%q: %q, want %q", text, got, want)
		}
	}
}

func TestForeignFailures(t *testing.T) {
	t.Parallel()
	for want, headers := range map[string]map[string]any{
		"|no stock":                        {"x-exception-message": "no stock", "x-exception-stacktrace": "java.lang.Error\n\tat A.b"},
		"|java.lang.Error":                 {"x-exception-message": nil, "x-exception-stacktrace": "java.lang.Error\r\n\tat A.b"},
		"fault|System.Exception: no stock": {"MT-Reason": "fault", "MT-Fault-ExceptionType": "System.Exception", "MT-Fault-Message": []byte("no stock")},
		"skip|":                            {"MT-Reason": "skip"},
		"|from acemq":                      {"x-acemq-error": "from acemq"},
	} {
		dead := consumer.ParseDead(redeliver.Message{Headers: headers}, topology.Headers{})
		msg := NewMessage(topology.Manifest{}, dead)
		if g := defaultGrouping.groupOf(&msg); g.Cause+"|"+g.Error != want {
			t.Errorf("%+v, want %s", g, want)
		}
	}
}

// generated is a queue of n messages with different origins, of which the broker withholds some more.
type generated struct {
	Topic
	n, withheld int
}

func (g generated) Peek(ctx context.Context, _ topology.Role, o PeekOptions) (PeekResult, error) {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	p := PeekResult{Found: g.n + g.withheld}
	collect := p.Collect(o, stop)
	for ; p.Scanned < g.n && ctx.Err() == nil; p.Scanned++ {
		collect(Message{
			DeadMessage: redeliver.DeadMessage{OriginalQueue: fmt.Sprint(p.Scanned), FailedAt: time.Unix(1, 0)},
			Record:      func() jsonl.Record { return jsonl.Record{} },
		})
	}
	p.Missed = p.Found - p.Scanned
	return p, context.Cause(ctx)
}

func TestSummaryIsBounded(t *testing.T) {
	t.Parallel()
	s, err := Summarize(t.Context(), generated{n: maxGroups + 7}, topology.RoleDeadLetter, PeekOptions{})
	if err != nil || len(s.Groups) != maxGroups || s.Ungrouped != 7 || len(s.Notes) != 1 {
		t.Errorf("%d groups, %d ungrouped, %q, %v", len(s.Groups), s.Ungrouped, s.Notes, err)
	}
}

func TestIncompleteExport(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	_, err := Export(t.Context(), generated{n: 2, withheld: 3}, topology.RoleDeadLetter, PeekOptions{}, &out)
	read := jsonl.Read(&out, func(int, *jsonl.Record) error { return nil })
	if !errors.Is(err, ErrIncomplete) || !strings.Contains(fmt.Sprint(read), "line 3: the export is incomplete") || !strings.Contains(fmt.Sprint(read), "2 of 5") {
		t.Errorf("exporting: %v; reading: %v", err, read)
	}
	r, closed := io.Pipe()
	r.Close()
	if got, err := Export(t.Context(), generated{n: 2}, topology.RoleDeadLetter, PeekOptions{}, closed); !errors.Is(err, io.ErrClosedPipe) || got.Matched != 0 {
		t.Errorf("to a closed pipe: %d written, %v", got.Matched, err)
	}
}

func TestGzipBodies(t *testing.T) {
	t.Parallel()
	zip := func(text string) []byte {
		var out bytes.Buffer
		w := gzip.NewWriter(&out)
		_, _ = io.WriteString(w, text)
		w.Close()
		return out.Bytes()
	}
	view := func(body []byte) MessageView {
		return NewMessageView(&Message{DeadMessage: redeliver.DeadMessage{Message: redeliver.Message{Body: body}}}, true)
	}
	small := zip(`{"a":1}`)
	encoded := base64.StdEncoding.EncodeToString(small)
	if v := view(small); v.BodyBase64 != encoded || v.Size != len(small) || string(v.Decoded.BodyJSON) != `{"a":1}` {
		t.Errorf("%+v", v)
	}
	if d := view([]byte(encoded)).Decoded; d.Encoding != "gzip+base64" || string(d.BodyJSON) != `{"a":1}` {
		t.Errorf("%+v", d)
	}
	if d := view(zip(strings.Repeat("€", DecodedLimit))).Decoded; !d.OverLimit || !d.BodyTruncated || d.BodyText == nil || d.Size > DecodedLimit {
		t.Errorf("over the limit: %d bytes, over %v", d.Size, d.OverLimit)
	}
	if d := view(small[:len(small)-3]).Decoded; d != nil {
		t.Errorf("a corrupt body is decoded: %+v", d)
	}
}

func TestSummarySaysWhereMissingErrorsAre(t *testing.T) {
	t.Parallel()
	death := func(reason string) map[string]any {
		return map[string]any{"x-death": []any{map[string]any{"queue": "orders", "reason": reason, "count": int64(1)}}}
	}
	names := topology.Redeliver.Headers()

	for want, headers := range map[string][]map[string]any{
		`error of 2 messages is only in the consumer's log; to record errors, set dead_letter_via = "publish"`: {
			death("rejected"), death("rejected"), death("expired"),
		},
		`error of 1 message is only in the consumer's log; to record errors, set dead_letter_via = "send"`: {
			{consumer.HeaderDeadLetterSource: "arn:aws:sqs:eu-west-1:1:orders"},
		},
		"[]": {death("maxlen"), {names.Error: "rejected"}},
	} {
		s, err := summarize([]string{ByKey}, func(each func(*Message) error) (PeekResult, error) {
			for _, h := range headers {
				msg := NewMessage(topology.Manifest{}, consumer.ParseDead(redeliver.Message{Headers: h}, names))
				_ = each(&msg) // it cannot fail
			}
			return PeekResult{}, nil
		})
		if err != nil || len(s.Notes) > 1 || !strings.Contains(fmt.Sprint(s.Notes), want) {
			t.Errorf("the notes are %q, want %q: %v", s.Notes, want, err)
		}
	}
}
