package command

import (
	"bytes"
	"fmt"
	"io"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// messageList renders the messages of inspect during the scan, and prints them after it. The output starts with the
// scan's counts, and a slow reader must not keep messages out of their queue.
type messageList struct {
	a                 *app
	full, routesByKey bool
	count             int
	rendered          spool
}

func (l *messageList) add(msg *ops.Message) error {
	const indent = "    " // of an element of "messages"

	l.count++
	view := ops.NewMessageView(msg, l.full)

	var text bytes.Buffer
	if l.a.json() {
		if l.count > 1 {
			text.WriteString(",")
		}
		text.WriteString("\n" + indent)
		if err := writeJSON(&text, view, indent); err != nil {
			return err
		}
		text.Truncate(text.Len() - len("\n"))
	} else {
		l.a.writeMessage(&text, l.count, &view, msg, l.full, l.routesByKey)
	}

	l.rendered.add(text.Bytes())
	return nil
}

func (l *messageList) print(m topology.Manifest, v ops.PeekView) error {
	a := l.a
	if a.json() {
		return l.printJSON(v)
	}

	a.printf("%s: %s, %d scanned, %d shown\n", a.queueTitle(m, v.Queue), ops.MessageCount(v.Found), v.Scanned, l.count)
	if err := l.printRendered(); err != nil {
		return err
	}
	for _, note := range v.Notes {
		a.printf("\n%s %s\n", a.styled(yellow, "note:"), note)
	}
	return nil
}

// printJSON prints the view, with the messages inside its empty list.
func (l *messageList) printJSON(v ops.PeekView) error {
	const listStart = "\n  \"messages\": [" // no JSON string has a line break

	a := l.a
	if l.count == 0 {
		return a.printJSON(v)
	}

	var frame bytes.Buffer
	if err := writeJSON(&frame, v, ""); err != nil {
		return err
	}
	before, after, _ := bytes.Cut(frame.Bytes(), []byte(listStart))

	a.printf("%s%s", before, listStart)
	if err := l.printRendered(); err != nil {
		return err
	}
	a.printf("\n  %s", after)
	return nil
}

func (l *messageList) printRendered() error {
	if _, err := io.Copy(l.a.out, l.rendered.reader()); err != nil {
		return fmt.Errorf("cannot write the result: %w", err)
	}
	return nil
}
