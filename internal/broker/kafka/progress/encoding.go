package progress

import (
	"encoding/base64"
	"encoding/binary"
	"hash/crc32"
	"iter"
	"math"
	"slices"
	"sort"
	"strings"
	"time"
)

// MaxMetadata is Kafka's default limit for the metadata of a commit, in characters.
const MaxMetadata = 4096

// prefix starts metadata in the plain form. The following fields of a [State] come after it, in base64. Numbers are
// varints. All offsets below the mark are settled (need no more handling), except for the listed ranges, called runs.
// The flag open says that a consumer works on the partition, and a tick is 100 ms.
//
//	offset             the committed offset
//	mark - offset
//	open               0 or 1
//	for each run:
//	  gap              from the end of the previous run, or from the offset
//	  retries, flags   the flags are the low three bits, and say which of the following are present
//	  length
//	  crashes
//	  due              in ticks after the previous due time, or after 1970; signed
//	checksum           CRC-32 of the above, four bytes
//
// A [Loss] follows as line breaks: see appendLoss.
const prefix = "redeliver1:"

const (
	hasLength = 1 << iota
	hasCrashes
	hasDue
	flagBits = iota
)

const (
	tickMillis = 100
	// maxTicks is in the year 5138.
	maxTicks = 1_000_000_000_000
)

var base64Encoding = base64.RawStdEncoding.Strict()

// minRunBytes is the size of the shortest run in the plain form.
const minRunBytes = 2

// Encode returns the metadata to commit with [State.Offset], in the plain form and in at most limit characters. If the
// runs do not fit, it first drops the due times of the last runs, which only ends their waits early. Then it drops the
// last runs, lowers the mark to the first dropped run, and returns by how much. A reader treats all offsets from the
// lowered mark on as unsettled.
func (s State) Encode(limit int) (metadata string, loweredBy int64) {
	// Drop the due times that cannot fit in any case. That makes the search short.
	if maxRuns := base64Encoding.DecodedLen(limit) / minRunBytes; len(s.Unsettled) > maxRuns {
		s.Unsettled = slices.Collect(s.runs(maxRuns))
	}

	if metadata, loweredBy = s.encode(limit, len(s.Unsettled)); loweredBy == 0 {
		return metadata, 0
	}
	tooMany := sort.Search(len(s.Unsettled), func(n int) bool {
		_, loweredBy := s.encode(limit, n)
		return loweredBy > 0
	})
	return s.encode(limit, max(0, tooMany-1))
}

// runs returns the runs with the due times of only the first n. It joins the neighbours that are then equal.
func (s State) runs(n int) iter.Seq[Run] {
	return func(yield func(Run) bool) {
		var last Run
		for i, r := range s.Unsettled {
			if i >= n {
				r.Due = time.Time{}
			}
			if i > 0 && last.continuesIn(r) {
				last.To = r.To
				continue
			}
			if i > 0 && !yield(last) {
				return
			}
			last = r
		}

		if len(s.Unsettled) > 0 {
			yield(last)
		}
	}
}

// encode encodes the state with the due times of only its first dueTimes runs.
func (s State) encode(limit, dueTimes int) (metadata string, loweredBy int64) {
	offset := s.Offset()
	space := capacity(limit) - len(s.header(s.Mark))
	if space < 0 {
		return "", s.Mark - offset
	}
	var runs []byte
	mark, end, due := s.Mark, offset, int64(0)
	for r := range s.runs(dueTimes) {
		previousLen := len(runs)
		runs, due = appendRun(runs, r, end, due)
		if len(runs) > space {
			runs, mark = runs[:previousLen], r.From
			break
		}
		end = r.To
	}
	metadata = seal(prefix, append(s.header(mark), runs...))
	return appendLoss(metadata, s.Loss, limit), s.Mark - mark
}

// header returns the fields with which both forms begin.
func (s State) header(mark int64) []byte {
	b := appendNumber(nil, s.Offset())
	b = appendNumber(b, mark-s.Offset())
	return appendFlag(b, s.Open)
}

// capacity returns how many bytes of fields fit into limit characters. Both prefixes have the same length.
func capacity(limit int) int {
	return base64Encoding.DecodedLen(max(0, limit-len(prefix))) - crc32.Size
}

// seal returns the metadata for the fields of a form.
func seal(formPrefix string, fields []byte) string {
	return formPrefix + base64Encoding.EncodeToString(binary.BigEndian.AppendUint32(fields, crc32.ChecksumIEEE(fields)))
}

// unseal returns the fields of metadata. ok is false if it has another form, or is damaged.
func unseal(formPrefix, metadata string) (fields []byte, ok bool) {
	encoded, hasPrefix := strings.CutPrefix(metadata, formPrefix)
	if !hasPrefix {
		return nil, false
	}

	b, err := base64Encoding.DecodeString(encoded)
	size := len(b) - crc32.Size
	if err != nil || size < 0 {
		return nil, false
	}
	return b[:size], crc32.ChecksumIEEE(b[:size]) == binary.BigEndian.Uint32(b[size:])
}

func appendFlag(b []byte, isSet bool) []byte {
	if isSet {
		return append(b, 1)
	}
	return append(b, 0)
}

// ticksOf rounds a due time up to ticks after 1970.
func ticksOf(due time.Time) int64 {
	return min(max(1, due.Add(tickMillis*time.Millisecond-1).UnixMilli()/tickMillis), maxTicks)
}

func appendNumber(b []byte, n int64) []byte {
	return binary.AppendUvarint(b, uint64(n)) //nolint:gosec // it is not negative
}

// appendRun appends a run that follows the given end and due time. It returns the due time for the next run.
func appendRun(b []byte, r Run, end, due int64) ([]byte, int64) {
	optionalFields := make([]byte, 0, 3*binary.MaxVarintLen64)
	flags := int64(r.Retries) << flagBits
	if r.To-r.From > 1 {
		flags, optionalFields = flags|hasLength, appendNumber(optionalFields, r.To-r.From)
	}
	if r.Crashes > 0 {
		flags, optionalFields = flags|hasCrashes, appendNumber(optionalFields, int64(r.Crashes))
	}
	if !r.Due.IsZero() {
		ticks := ticksOf(r.Due)
		flags, optionalFields, due = flags|hasDue, binary.AppendVarint(optionalFields, ticks-due), ticks
	}
	return append(appendNumber(appendNumber(b, r.From-end), flags), optionalFields...), due
}

// Decode returns the state of a commit. ok is false if the metadata is another client's, damaged or for another offset.
// All offsets from the committed offset on are then unsettled. A negative offset, which Kafka reports if there is no
// commit, is treated as 0.
func Decode(offset int64, metadata string) (s State, ok bool) {
	fallback := State{Mark: max(0, offset)}

	formPrefix := prefix
	if strings.HasPrefix(metadata, densePrefix) {
		formPrefix = densePrefix
	}
	fields, ok := unseal(formPrefix, metadata)
	in := &reader{rest: fields}
	if !ok || in.number(math.MaxInt64) != offset {
		return fallback, false
	}
	s.Mark = offset + in.number(math.MaxInt64-offset)
	s.Open = in.number(1) == 1

	if formPrefix == densePrefix {
		s.readDense(in, offset)
	} else {
		s.readPlain(in, offset)
		s.Loss = decodeLoss(metadata)
	}

	if in.hasFailed || s.Offset() != offset {
		return fallback, false
	}
	return s, true
}

// readPlain reads the fields of the plain form that follow the header.
func (s *State) readPlain(in *reader, offset int64) {
	for end, due := offset, int64(0); len(in.rest) > 0 && !in.hasFailed; {
		r := Run{From: end + in.number(s.Mark-end-1)}
		flags := in.number(math.MaxInt32<<flagBits | (1<<flagBits - 1))
		r.To, r.Retries = r.From+1, int(flags>>flagBits)
		if flags&hasLength != 0 {
			r.To = r.From + in.number(s.Mark-r.From)
		}
		if flags&hasCrashes != 0 {
			r.Crashes = int(in.number(math.MaxInt32))
		}
		if flags&hasDue != 0 {
			due += signed(in.number(2 * maxTicks))
			r.Due = time.UnixMilli(due * tickMillis)
			in.hasFailed = in.hasFailed || due < 1 || due > maxTicks
		}
		in.hasFailed = in.hasFailed || r.To <= r.From
		s.Unsettled, end = append(s.Unsettled, r), r.To
	}
}

// zigzag maps 0, -1, 1, -2 and so on to 0, 1, 2, 3, as a signed varint does. signed reverses that.
func zigzag(n int64) int64 { return n<<1 ^ n>>63 }
func signed(n int64) int64 { return n>>1 ^ -(n & 1) }

// reader reads numbers, and remembers a failure.
type reader struct {
	rest      []byte
	hasFailed bool
}

func (r *reader) number(limit int64) int64 {
	n, size := binary.Uvarint(r.rest)
	if size <= 0 || limit < 0 || n > uint64(limit) {
		r.hasFailed = true
		return 0
	}
	r.rest = r.rest[size:]
	return int64(n) //nolint:gosec // it is at most limit
}

// isDone reports whether all numbers have been read without a failure.
func (r *reader) isDone() bool { return !r.hasFailed && len(r.rest) == 0 }
