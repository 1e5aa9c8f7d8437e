package progress

import (
	"math"
	"strings"
	"time"
)

// lineBreaks are the digits 0 and 1 of a stored loss.
const lineBreaks = "\n\r"

// appendLoss appends a loss to metadata, if it fits. The loss is two varints, the offsets and the time in seconds after
// 1970, with a line break for each bit. The format redeliver1 allows no other addition, and its base64 ignores line
// breaks.
func appendLoss(metadata string, l Loss, limit int) string {
	if l.Offsets == 0 {
		return metadata
	}
	text := []byte(metadata)
	for _, b := range appendNumber(appendNumber(nil, l.Offsets), l.At.Unix()) {
		for bit := range 8 {
			text = append(text, lineBreaks[b>>bit&1])
		}
	}
	if len(text) > limit {
		return metadata
	}
	return string(text)
}

// decodeLoss returns the loss at the end of metadata, or zero.
func decodeLoss(metadata string) (l Loss) {
	bits := metadata[len(strings.TrimRight(metadata, lineBreaks)):]
	in := reader{rest: make([]byte, len(bits)/8)}
	for i := range 8 * len(in.rest) {
		if bits[i] == lineBreaks[1] {
			in.rest[i/8] |= 1 << (i % 8)
		}
	}
	if offsets, seconds := in.number(math.MaxInt64), in.number(maxTicks); !in.hasFailed {
		l.Add(offsets, time.Unix(seconds, 0))
	}
	return l
}
