package progress

import (
	"math"
	"slices"
	"time"
)

// densePrefix starts metadata in the dense form. A release that knows only the plain form takes it for another client's
// metadata. It then continues at the committed offset, so it repeats records and skips none.
//
// The fields are varints in base64, as in the plain form. Each column is a DEFLATE stream of its own, because similar
// numbers get short Huffman codes: if a tenth of the records fail at random, a run takes five bits.
//
//	offset, mark - offset, open   as in the plain form
//	joined                        1 if the form is [Joined]
//	loss                          its offsets, and its time in seconds after 1970
//	column of gaps                for each run: 2 * gap, plus 1 if it is longer than one offset
//	column of lengths             for each longer run: 2 * length, plus 1 if it has a history
//	relative                      1 if each retry count is stored as a change from the previous count
//	column of counts              for each run of one offset or with a history: 2 * zigzag retries, plus 1 if its
//	                              crashes follow
//	if a due time is stored:
//	  earliest                    the earliest due time, in ticks after 1970
//	  shift                       a step is 2^shift ticks
//	  column of due times         for the same runs: 0 for none, or 1 + the zigzag change in steps after the earliest
//	checksum                      CRC-32 of the above, four bytes
const densePrefix = "redeliver2:"

// MaxDenseRuns bounds the runs of the dense form, and thus the memory that a small commit can make its reader use.
const MaxDenseRuns = 1 << 14

// encodeDense returns the dense form of s. ok is false if it does not fit even without due times.
func (s State) encodeDense(limit int, form Form) (metadata string, ok bool) {
	runs := s.ranges()
	fields, ok := s.denseFields(runs, limit, form)
	if !ok {
		return "", false
	}

	dueTimes := encodeDueTimes(slices.DeleteFunc(runs, Run.MayBeJoined), capacity(limit)-len(fields))
	return seal(densePrefix, append(fields, dueTimes...)), true
}

// ranges joins the runs that touch and have equal counts. Each gets the earliest of its due times.
func (s State) ranges() []Run {
	ranges := make([]Run, 0, len(s.Unsettled))
	for _, r := range s.Unsettled {
		if len(ranges) == 0 || !ranges[len(ranges)-1].continuesApartFromDueIn(r) {
			ranges = append(ranges, r)
			continue
		}

		last := &ranges[len(ranges)-1]
		last.To = r.To
		if r.Due.Before(last.Due) {
			last.Due = r.Due
		}
	}
	return ranges
}

func (r Run) continuesApartFromDueIn(next Run) bool {
	return r.To == next.From && r.Retries == next.Retries && r.Crashes == next.Crashes
}

// denseFields returns the fields before the due times. ok is false if they do not fit.
func (s State) denseFields(runs []Run, limit int, form Form) (fields []byte, ok bool) {
	// A gap or a length needs a spare bit.
	if len(runs) > MaxDenseRuns || s.Mark > math.MaxInt64/2 {
		return nil, false
	}

	gaps := make([]byte, 0, len(runs))
	var lengths []byte
	end := s.Offset()
	for _, r := range runs {
		isLong := r.To-r.From > 1
		gaps = appendFlagged(gaps, r.From-end, isLong)
		if isLong {
			lengths = appendFlagged(lengths, r.To-r.From, r.History != History{})
		}
		end = r.To
	}

	fields = appendFlag(s.header(s.Mark), form == Joined)
	fields = appendNumber(fields, s.Loss.Offsets)
	fields = appendNumber(fields, max(0, s.Loss.At.Unix()))
	fields = appendColumn(fields, gaps)
	fields = appendColumn(fields, lengths)
	if len(fields) > capacity(limit) {
		return nil, false
	}

	fields = appendCounts(fields, runs)
	return fields, len(fields) <= capacity(limit)
}

// readDense reads the fields of the dense form that follow the header.
func (s *State) readDense(in *reader, offset int64) {
	s.Form = Dense
	if in.number(1) == 1 {
		s.Form = Joined
	}

	lostOffsets := in.number(math.MaxInt64)
	s.Loss.Add(lostOffsets, time.Unix(in.number(maxTicks), 0))

	gaps := in.column()
	lengths := in.column()

	var withHistory []int
	for end := offset; len(gaps.rest) > 0 && len(s.Unsettled) < MaxDenseRuns && !gaps.hasFailed; {
		gap, isLong := gaps.flagged(s.Mark - end - 1)
		r := Run{From: end + gap}

		length := int64(1)
		hasHistory := true
		if isLong {
			length, hasHistory = lengths.flagged(s.Mark - r.From)
		}
		r.To = r.From + length
		in.hasFailed = in.hasFailed || length == 0

		if hasHistory {
			withHistory = append(withHistory, len(s.Unsettled))
		}
		s.Unsettled = append(s.Unsettled, r)
		end = r.To
	}

	readCounts(in, s.Unsettled, withHistory)
	if len(in.rest) > 0 {
		readDueTimes(in, s.Unsettled, withHistory)
	}
	in.hasFailed = !in.isDone() || !gaps.isDone() || !lengths.isDone()
}

// appendFlagged appends a number with a flag in its lowest bit.
func appendFlagged(b []byte, n int64, flag bool) []byte {
	if flag {
		return appendNumber(b, 2*n+1)
	}
	return appendNumber(b, 2*n)
}

func (r *reader) flagged(limit int64) (n int64, flag bool) {
	n = r.number(math.MaxInt64)
	if n/2 > limit {
		r.hasFailed = true
		return 0, false
	}
	return n / 2, n%2 == 1
}
