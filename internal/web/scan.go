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
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/idtrail"
)

// These are the limits on the data that the page receives.
const (
	maxGroups    = 500
	maxMessages  = 500
	maxBodyBytes = 64 << 10 // bytes
	maxListBytes = 16 << 20 // bytes of text in one list
)

// messageView is a message as the API returns it. The headers and the body are text, because JavaScript would round a
// large number in JSON.
type messageView struct {
	ops.MessageView
	Headers map[string]string `json:"headers"`
	// Encoding is set if the body was decoded.
	Encoding string `json:"encoding,omitempty"`
	// Unformatted is the text of the body, if formatting changed it.
	Unformatted string `json:"body_unformatted,omitempty"`
	// Replays is how often the message was replayed before.
	Replays int32 `json:"replays"`
	// FirstID is the id that the message was published with, if the broker has given its copy another.
	FirstID string `json:"first_id,omitempty"`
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

// memorySize is about how many bytes the view takes, with its fields and its two maps of headers.
func (v *messageView) memorySize() int {
	const fieldBytes = 1 << 10
	n := v.textSize() + fieldBytes
	for _, value := range v.Headers {
		n += len(value) + keyBytes
	}
	return n
}

func newMessageView(msg *ops.Message) messageView {
	v := messageView{MessageView: ops.NewMessageView(msg, false), Headers: map[string]string{}}
	for name, value := range v.MessageView.Headers {
		v.Headers[name] = ops.HeaderText(value)
	}
	v.Replays = topology.Replays(msg.Headers[topology.HeaderReplays])
	if firstID := idtrail.All(msg.ID, msg.Headers)[0]; firstID != msg.ID {
		v.FirstID = firstID
	}

	body := msg.Body
	if d := msg.Decoded(); d != nil {
		body, v.Encoding = d.Body, d.Encoding
	}
	v.Decoded, v.BodyView = nil, ops.BodyView{Size: len(msg.Body), BodyTruncated: len(body) > maxBodyBytes}
	head := body[:min(len(body), maxBodyBytes)]
	if !utf8.Valid(body) {
		v.BodyBase64 = base64.StdEncoding.EncodeToString(head)
		return v
	}
	text := strings.ToValidUTF8(string(head), "")
	v.BodyText = new(ops.ReadableJSON(indentJSON(text)))
	if *v.BodyText != text {
		v.Unformatted = text
	}
	return v
}

// indentJSON formats JSON, unless deep nesting could make the result huge. Any other text is returned unchanged.
func indentJSON(text string) string {
	const maxNested = 1000
	var out bytes.Buffer
	if strings.Count(text, "[")+strings.Count(text, "{") > maxNested ||
		json.Indent(&out, []byte(text), "", "  ") != nil || out.Len() > 4*maxBodyBytes {
		return text
	}
	return out.String()
}

func (s *Server) peekOptions(filter ops.Filter, progress func(transfer.Report)) ops.PeekOptions {
	return ops.PeekOptions{Filter: filter, AcceptLoss: s.cfg.AcceptLoss, Progress: progress, Replicas: s.cfg.Replicas}
}

func peekResult(p ops.PeekResult) result {
	return result{
		Found: p.Scanned + p.Missed, Scanned: p.Scanned, Count: p.Matched, Missed: p.Missed, Lost: p.Lost,
		Notes: p.Notes,
	}.with(p.Unknown)
}

func (s *Server) summarize(t target, filter ops.Filter, groupBy []string) jobFunc {
	scan := func(ctx context.Context, topic ops.Topic, progress func(transfer.Report)) (result, error) {
		report, err := ops.Summarize(ctx, topic, t.role, s.peekOptions(filter, progress), groupBy...)
		limitGroups(&report)
		return result{
			Found: report.Scanned + report.Missed, Scanned: report.Scanned, Count: report.Matched, Missed: report.Missed,
			Lost: report.Lost, Groups: report.Groups, Notes: report.Notes,
		}.with(report.Unknown), err
	}
	return s.mindingReaders(t, scan)
}

func limitGroups(report *ops.Summary) {
	if len(report.Groups) > maxGroups {
		report.Notes = append(report.Notes, "Only the "+ops.FormatCount(maxGroups)+" largest groups are shown: "+
			"choose another grouping, or search.")
		report.Groups = report.Groups[:maxGroups]
	}
}

// listMessages lists the matching messages that were not listed before. It recognises listed messages by their
// fingerprints (see [ops.Message.Key]) and not by an offset, because the order of a queue can change between scans.
func (s *Server) listMessages(t target, filter ops.Filter, earlierKeys ops.KeyCounts) jobFunc {
	scan := func(ctx context.Context, topic ops.Topic, progress func(transfer.Report)) (result, error) {
		var messages []messageView
		keysToSkip, listedKeys, size := maps.Clone(earlierKeys), maps.Clone(earlierKeys), 0
		isNewMatch := func(msg *ops.Message) bool { return (filter == nil || filter(msg)) && !keysToSkip.Take(msg) }
		o := s.peekOptions(isNewMatch, progress)
		o.Limit = maxMessages + 1 // one extra message shows that there are more
		o.Each = func(msg *ops.Message) error {
			if len(messages) < maxMessages && size < maxListBytes {
				v := newMessageView(msg)
				messages, size = append(messages, v), size+v.textSize()
				listedKeys[v.Key]++
			}
			return nil
		}
		report, err := topic.Peek(ctx, t.role, o)
		r := peekResult(report)
		r.Found = report.Found
		if err == nil && len(messages) > 0 {
			r.Count, r.Messages, r.listedKeys, r.More = len(messages), messages, listedKeys, report.Matched > len(messages)
		}
		return r, err
	}
	return s.mindingReaders(t, scan)
}
