package web

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"strings"
	"unicode/utf8"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/transfer"
)

// What the page receives at most.
const (
	maxGroups   = 500
	maxMessages = 100
	maxBody     = 64 << 10 // bytes
)

// messageView has the headers and the body as text: JavaScript would round a large number in JSON.
type messageView struct {
	ops.MessageView
	Headers map[string]string `json:"headers"`
	// Encoding is set if the body was decompressed.
	Encoding string `json:"encoding,omitempty"`
}

func newMessageView(msg *ops.Message) messageView {
	v := messageView{MessageView: ops.NewMessageView(msg, false), Headers: map[string]string{}}
	for name, value := range v.MessageView.Headers {
		v.Headers[name] = ops.HeaderText(value)
	}
	body := msg.Body
	if d := ops.Decode(body); d != nil {
		body, v.Encoding = d.Body, d.Encoding
	}
	v.Decoded, v.BodyView = nil, ops.BodyView{Size: len(msg.Body), BodyTruncated: len(body) > maxBody}
	head := body[:min(len(body), maxBody)]
	if !utf8.Valid(body) {
		v.BodyBase64 = base64.StdEncoding.EncodeToString(head)
		return v
	}
	v.BodyText = new(indented(strings.ToValidUTF8(string(head), "")))
	return v
}

// indented formats JSON, unless deep nesting could make the result huge. Any other text is returned unchanged.
func indented(text string) string {
	const maxNested = 1000
	var out bytes.Buffer
	if strings.Count(text, "[")+strings.Count(text, "{") > maxNested || json.Indent(&out, []byte(text), "", "  ") != nil || out.Len() > 4*maxBody {
		return text
	}
	return out.String()
}

func (s *Server) peekOptions(filter ops.Filter, progress func(transfer.Report)) ops.PeekOptions {
	return ops.PeekOptions{Filter: filter, AcceptLoss: s.cfg.AcceptLoss, Progress: progress}
}

func scanned(r transfer.Report) int { return r.Moved + r.Skipped + r.Failed + r.Doubtful }

func (s *Server) summarize(t target, filter ops.Filter) work {
	return func(ctx context.Context, topic ops.Topic, progress func(transfer.Report)) (result, error) {
		got, err := ops.Summarize(ctx, topic, t.role, s.peekOptions(filter, progress))
		if len(got.Groups) > maxGroups {
			got.Notes = append(got.Notes, "Only the "+ops.Count(maxGroups)+" largest groups are shown: redeliver dlq summary lists all.")
			got.Groups = got.Groups[:maxGroups]
		}
		return result{Found: got.Scanned + got.Missed, Scanned: got.Scanned, Count: got.Matched, Groups: got.Groups, Notes: got.Notes}, err
	}
}

func (s *Server) listMessages(t target, filter ops.Filter) work {
	return func(ctx context.Context, topic ops.Topic, progress func(transfer.Report)) (result, error) {
		var messages []messageView
		o := s.peekOptions(filter, progress)
		o.Limit, o.Each = maxMessages, func(msg *ops.Message) error {
			messages = append(messages, newMessageView(msg))
			return nil
		}
		got, err := topic.Peek(ctx, t.role, o)
		return result{Found: got.Found, Scanned: got.Scanned, Count: got.Matched, Messages: messages, Notes: got.Notes}, err
	}
}
