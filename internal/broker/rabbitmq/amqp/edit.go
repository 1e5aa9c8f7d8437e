package amqp

import (
	"encoding/binary"
	"io"
	"slices"
)

// frameEditor writes the frames of amqp091-go, and adds what its API cannot express. It changes only
// connection.start-ok, and the header frame of a copy that has an empty property.
type frameEditor struct {
	out io.Writer
	// passBytes is how many bytes pass unchanged before the next frame begins.
	passBytes int
	// partial is the start of a frame that may need an edit. A write can end anywhere.
	partial []byte
}

func newFrameEditor(out io.Writer) *frameEditor {
	const protocolHeaderSize = 8
	return &frameEditor{out: out, passBytes: protocolHeaderSize}
}

// Write implements io.Writer.
func (w *frameEditor) Write(p []byte) (int, error) {
	data, next := p, w.passBytes
	if len(w.partial) > 0 {
		data = slices.Concat(w.partial, p)
	}
	for next+framePrefixSize <= len(data) {
		end := next + frameOverhead + int(binary.BigEndian.Uint32(data[next+3:]))
		if data[next] != frameBody {
			if end > len(data) {
				break
			}
			if frame := editFrame(data[next:end]); frame != nil {
				data, end = slices.Concat(data[:next], frame, data[end:]), next+len(frame)
			}
		}
		next = end
	}
	done := min(next, len(data))
	w.passBytes, w.partial = next-done, append(w.partial[:0], data[done:]...)
	if _, err := w.out.Write(data[:done]); err != nil {
		return 0, err
	}
	return len(p), nil
}

// editFrame returns a frame's replacement, or nil if it needs none.
func editFrame(frame []byte) []byte {
	switch {
	case frame[0] == frameHeader:
		return withEmpty(frame)
	case frame[0] == frameMethod && binary.BigEndian.Uint32(frame[framePrefixSize:]) == connectionStartOk:
		return withAuthFailureCapability(frame)
	}
	return nil
}
