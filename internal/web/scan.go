package web

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"maps"
	"strings"
	"unicode/utf8"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// These are the limits on the data that the page receives.
const (
	maxGroups   = 500
	maxMessages = 500
	maxBody     = 64 << 10 // bytes
	maxList     = 16 << 20 // bytes of text in one list
)

// messageView has the headers and the body as text: JavaScript would round a large number in JSON.
type messageView struct {
	ops.MessageView
	Headers map[string]string `json:"headers"`
	// Encoding is set if the body was decoded.
	Encoding string `json:"encoding,omitempty"`
	// Unformatted is the text of the body, if formatting changed it.
	Unformatted string `json:"body_unformatted,omitempty"`
	// Replays is how often the message was replayed before.
	Replays int32 `json:"replays"`
}

// textSize is about how many bytes of text the view has.
func (v *messageView) textSize() int {
	n := len(v.Unformatted) + len(v.BodyBase64) + len(v.Error) + len(v.Reason)
	if v.BodyText != nil {
		n += len(*v.BodyText)
	}
	for name, value := range v.Headers {
		n += len(name) + len(value)
	}
	return n
}

func newMessageView(msg *ops.Message) messageView {
	v := messageView{MessageView: ops.NewMessageView(msg, false), Headers: map[string]string{}}
	for name, value := range v.MessageView.Headers {
		v.Headers[name] = ops.HeaderText(value)
	}
	v.Replays = topology.Replays(msg.Headers[topology.HeaderReplays])
	body := msg.Body
	if d := msg.Decoded(); d != nil {
		body, v.Encoding = d.Body, d.Encoding
	}
	v.Decoded, v.BodyView = nil, ops.BodyView{Size: len(msg.Body), BodyTruncated: len(body) > maxBody}
	head := body[:min(len(body), maxBody)]
	if !utf8.Valid(body) {
		v.BodyBase64 = base64.StdEncoding.EncodeToString(head)
		return v
	}
	text := strings.ToValidUTF8(string(head), "")
	if v.BodyText = new(indented(text)); *v.BodyText != text {
		v.Unformatted = text
	}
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

func peeked(p ops.Peeked) result {
	return result{
		Found: p.Scanned + p.Missed, Scanned: p.Scanned, Count: p.Matched, Missed: p.Missed, Lost: p.Lost,
		Notes: p.Notes,
	}
}

func (s *Server) summarize(t target, filter ops.Filter, by []string) work {
	return func(ctx context.Context, topic ops.Topic, progress func(transfer.Report)) (result, error) {
		got, err := ops.Summarize(ctx, topic, t.role, s.peekOptions(filter, progress), by...)
		if len(got.Groups) > maxGroups {
			got.Notes = append(got.Notes, "Only the "+ops.Count(maxGroups)+" largest groups are shown: "+
				"choose another grouping, or search.")
			got.Groups = got.Groups[:maxGroups]
		}
		return result{
			Found: got.Scanned + got.Missed, Scanned: got.Scanned, Count: got.Matched, Missed: got.Missed,
			Lost: got.Lost, Groups: got.Groups, Notes: got.Notes,
		}, err
	}
}

// listMessages lists the matching messages that were not listed before. It goes by their keys and not by an offset,
// because the order of a queue can change between scans.
func (s *Server) listMessages(t target, filter ops.Filter, before ops.KeyCounts) work {
	return func(ctx context.Context, topic ops.Topic, progress func(transfer.Report)) (result, error) {
		var messages []messageView
		skip, listed, size := maps.Clone(before), maps.Clone(before), 0
		unlisted := func(msg *ops.Message) bool { return (filter == nil || filter(msg)) && !skip.Take(msg) }
		o := s.peekOptions(unlisted, progress)
		o.Limit = maxMessages + 1 // the last one shows that there are more
		o.Each = func(msg *ops.Message) error {
			if len(messages) < maxMessages && size < maxList {
				v := newMessageView(msg)
				messages, size = append(messages, v), size+v.textSize()
				listed[v.Key]++
			}
			return nil
		}
		got, err := topic.Peek(ctx, t.role, o)
		r := peeked(got)
		if r.Found = got.Found; err == nil && len(messages) > 0 {
			r.Count, r.Messages, r.listed, r.More = len(messages), messages, listed, got.Matched > len(messages)
		}
		return r, err
	}
}
