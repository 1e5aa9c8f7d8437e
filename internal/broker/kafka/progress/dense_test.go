package progress

import (
	"bytes"
	"fmt"
	"math"
	"math/rand/v2"
	"reflect"
	"runtime"
	"strings"
	"testing"
	"time"
)

var someTime = time.UnixMilli(1_800_000_000_000)

// scattered returns records that have failed at random, and wait for ten minutes with jitter. retries returns the count
// of the record with an index.
func scattered(random *rand.Rand, waiting int, share float64, retries func(index int) int) State {
	var s State
	for offset, index := int64(0), 0; index < waiting; offset++ {
		if random.Float64() < share {
			due := someTime.Add(8*time.Minute + time.Duration(random.Int64N(int64(4*time.Minute))))
			s.Append(Run{offset, offset + 1, History{Retries: retries(index), Due: due}})
			index++
		}
	}
	return s
}

func seeded() *rand.Rand { return rand.New(rand.NewPCG(1, 2)) }

func once(int) int { return 1 }

// compare fails if a stored state loses a record, raises a retry count or delays a retry. It counts the records with a
// lower retry count, and those without their due time.
func compare(t *testing.T, s, got State) (lowered, undated int) {
	t.Helper()
	for _, r := range s.Unsettled {
		for offset := r.From; offset < r.To; offset++ {
			next, h := got.Next(offset)
			isLate := h.Due.Sub(r.Due) >= tickMillis*time.Millisecond
			if next != offset || h.Retries > r.Retries || h.Crashes > r.Crashes || isLate {
				t.Fatalf("offset %d with %+v is read as offset %d with %+v", offset, r.History, next, h)
			}
			if h.Retries < r.Retries {
				lowered++
			}
			if h.Due.IsZero() && !r.Due.IsZero() {
				undated++
			}
		}
	}
	return lowered, undated
}

// The guide states these capacities.
func TestDenseFormKeepsRecordsAndCounts(t *testing.T) {
	t.Parallel()
	random := seeded()
	mixed := func(int) int { return 1 + random.IntN(3) }
	falling := func(index int) int { return 11 - (index+random.IntN(100))/360 }
	for name, s := range map[string]State{
		"one in 1,000":              scattered(random, 1700, 0.001, once),
		"one in 100":                scattered(random, 2400, 0.01, once),
		"a tenth":                   scattered(random, 4700, 0.1, once),
		"half":                      scattered(random, 11_000, 0.5, once),
		"one in 1,000, mixed":       scattered(random, 1500, 0.001, mixed),
		"one in 100, mixed":         scattered(random, 2000, 0.01, mixed),
		"a tenth, mixed":            scattered(random, 3400, 0.1, mixed),
		"half, mixed":               scattered(random, 5500, 0.5, mixed),
		"a tenth of steady traffic": scattered(random, 3400, 0.1, falling),
	} {
		got := stored(t, s, MaxMetadata)
		if lowered, undated := compare(t, s, got); got.Form != Dense || repeats(s, got) > 0 || lowered+undated > 0 {
			t.Errorf("%s: form %d repeats %d, lowers %d counts and lacks %d due times",
				name, got.Form, repeats(s, got), lowered, undated)
		}
	}
}

func TestListThatFitsKeepsThePlainForm(t *testing.T) {
	t.Parallel()
	for _, s := range []State{scattered(seeded(), 1400, 0.1, once), scattered(seeded(), 20_000, 1, once)} {
		want, _ := s.Encode(MaxMetadata)
		if got, _ := s.Fit(MaxMetadata); got != want {
			t.Errorf("%d runs are stored as %.40q", len(s.Unsettled), got)
		}
	}
}

func TestCountsAreLoweredBeforeRecordsRepeat(t *testing.T) {
	t.Parallel()
	random := seeded()
	s := scattered(random, 4000, 0.1, func(int) int { return 2 + random.IntN(8) })
	got := stored(t, s, MaxMetadata)
	if lowered, undated := compare(t, s, got); repeats(s, got) > 0 || lowered == 0 || undated > 0 {
		t.Errorf("%d records repeat, %d counts are lower and %d due times are missing", repeats(s, got), lowered, undated)
	}

	_, first := got.Next(s.Offset())
	_, last := got.Next(s.Mark - 1)
	if first.Retries != s.Unsettled[0].Retries || last.Retries != 2 {
		t.Errorf("the first record has %d retries, and the last %d", first.Retries, last.Retries)
	}
}

func TestFewRecordsRepeatJustBeyondTheCapacity(t *testing.T) {
	t.Parallel()
	s := scattered(seeded(), 5200, 0.1, once)
	got := stored(t, s, MaxMetadata)
	compare(t, s, got)
	if n := repeats(s, got); got.Form != Joined || n > s.Mark/10 {
		t.Errorf("form %d repeats %d of %d records", got.Form, n, s.Mark)
	}
}

func TestSecondOwnerStoresWhatItHasRead(t *testing.T) {
	t.Parallel()
	for _, waiting := range []int{2000, 3333, 4700} {
		first := stored(t, scattered(seeded(), waiting, 0.1, once), MaxMetadata)
		if second := stored(t, first, MaxMetadata); !reflect.DeepEqual(second, first) {
			t.Errorf("the state of %d records has changed", waiting)
		}
	}
}

// randomState has gaps, lengths and histories of many sizes.
func randomState(random *rand.Rand) State {
	upTo := func(bits int) int64 { return 1 << random.IntN(bits) }
	maxGap := upTo(30)
	maxLength := upTo(4)
	maxRetries := upTo(8)
	maxWait := upTo(30)

	s := State{Mark: random.Int64N(upTo(60)), Open: random.IntN(2) == 0}
	s.Loss.Add(random.Int64N(3), someTime)
	for range 1 + random.Int64N(upTo(14)) {
		r := Run{From: s.Mark + random.Int64N(maxGap)}
		r.To = r.From + 1 + random.Int64N(maxLength)
		r.Retries = int(random.Int64N(maxRetries))
		if random.IntN(500) == 0 {
			r.Crashes = 1 + random.IntN(3)
		}
		if random.IntN(10) > 0 {
			r.Due = time.UnixMilli(someTime.UnixMilli() + tickMillis*random.Int64N(maxWait))
		}
		s.Append(r)
	}
	s.Mark += random.Int64N(maxGap)
	return s
}

func TestDenseFormRoundTrips(t *testing.T) {
	t.Parallel()
	for seed := range uint64(150) {
		random := rand.New(rand.NewPCG(seed, 0))
		s := randomState(random)

		want := s
		want.Unsettled = s.ranges()
		want.Form = Dense
		metadata, _ := s.encodeDense(math.MaxInt32, Dense)
		if got, _ := Decode(s.Offset(), metadata); !reflect.DeepEqual(got, want) {
			t.Fatalf("seed %d: the state is read differently", seed)
		}

		compare(t, s, stored(t, s, random.IntN(MaxMetadata)))
	}
}

// denseGolden is stored in brokers. It must stay readable, whatever bytes a later compress/flate writes.
const denseGolden = "redeliver2:ZJyIegEBMoCkp9oGAAMA/P8ACQ4DAAADAPz/rod6AwAAAAQA+/8IoQEDAwCc54iHQwAAAwD8/9MBAQMA0k4foQ"

func TestDenseGolden(t *testing.T) {
	t.Parallel()
	want := sample
	want.Loss.Add(50, someTime)
	want.Form = Joined
	if got, ok := Decode(100, denseGolden); !ok || !reflect.DeepEqual(got, want) {
		t.Errorf("Decode = %+v, %t", got, ok)
	}

	for i := range denseGolden {
		for _, damaged := range []string{denseGolden[:i], denseGolden[:i] + string(denseGolden[i]^1) + denseGolden[i+1:]} {
			if got, ok := Decode(100, damaged); ok || got.Mark != 100 {
				t.Errorf("Decode(%q) = %+v, %t", damaged, got, ok)
			}
		}
	}
}

// stairs has rising due times, and retry counts that fall slowly.
func stairs(step time.Duration) State {
	var s State
	for i := range int64(600) {
		due := someTime.Add((time.Duration(i) * time.Second).Truncate(step))
		s.Append(Run{3 * i, 3*i + 1, History{Retries: int(60 - i/10), Due: due}})
	}
	return s
}

// This stored metadata has compressed columns, relative counts and rounded due times.
func TestCompressedGolden(t *testing.T) {
	t.Parallel()
	const metadata = "redeliver2:AIYOAAAAAGJgGQWjgPoAMAADAAH6wMgAA0yjrFEW1ViAAQCA6IiHQwliJAMwwxgjU8ugd" +
		"ZkgXIswjEGQBdMiyshINAuiRxwmhJUFGAB5Eibd"
	want := stairs(51_200 * time.Millisecond)
	want.Form = Dense
	if got, _ := Decode(0, metadata); !reflect.DeepEqual(got, want) {
		t.Errorf("Decode = %+v", got)
	}
}

// An earlier release ignores metadata without the prefix "redeliver1:", and handles all records from the committed
// offset on. So it skips none if no unsettled record lies before that offset.
func TestEarlierReleasesSkipNothingOfTheDenseForm(t *testing.T) {
	t.Parallel()
	for _, waiting := range []int{3333, 20_000} {
		s := scattered(seeded(), waiting, 0.1, once)
		metadata, _ := s.Fit(MaxMetadata)
		if strings.HasPrefix(metadata, "redeliver1:") {
			t.Errorf("they would parse %.40q", metadata)
		}

		if _, ok := Decode(s.Unsettled[0].From, metadata); !ok || s.Count(0, s.Offset()) > 0 {
			t.Errorf("the commit of %d records is not for the first of them", waiting)
		}
	}
}

// denseOf returns metadata for offset 0 with these columns, and without due times.
func denseOf(gaps, counts []byte) string {
	fields := append(State{}.header(1<<40), 0, 0, 0)
	fields = appendColumn(fields, gaps)
	fields = appendColumn(fields, nil)
	fields = appendColumn(appendFlag(fields, false), counts)
	return seal(densePrefix, fields)
}

// It is not parallel, because it measures allocations.
func TestDecodeBoundsWhatMetadataInflatesTo(t *testing.T) {
	zeros := func(n int) []byte { return bytes.Repeat([]byte{0}, n) }
	if s, _ := Decode(0, denseOf(zeros(MaxDenseRuns), zeros(MaxDenseRuns))); len(s.Unsettled) != MaxDenseRuns {
		t.Fatalf("%d runs are read", len(s.Unsettled))
	}

	for _, runs := range []int{MaxDenseRuns + 1, 32 << 20} {
		metadata := denseOf(zeros(runs), zeros(runs))
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, ok := Decode(0, metadata)
		runtime.ReadMemStats(&after)
		if allocated := after.TotalAlloc - before.TotalAlloc; ok || allocated > 8<<20 {
			t.Errorf("%d runs: Decode reports %t, and allocates %d bytes", runs, ok, allocated)
		}
	}
}

// FuzzDecodeDense compresses the columns and adds a valid checksum, so that the input reaches the parser.
func FuzzDecodeDense(f *testing.F) {
	f.Add([]byte{0, 50, 1, 0, 0, 0}, []byte{0, 7}, []byte{9}, []byte{4, 5, 2}, []byte{1, 3}, true, uint8(100), uint8(2))
	f.Fuzz(func(t *testing.T, header, gaps, lengths, counts, dueTimes []byte, isRelative bool, earliest, shift uint8) {
		Decode(0, seal(densePrefix, bytes.Clone(header)))

		fields := appendColumn(bytes.Clone(header), gaps)
		fields = appendColumn(fields, lengths)
		fields = appendColumn(appendFlag(fields, isRelative), counts)
		if len(dueTimes) > 0 {
			fields = appendColumn(append(fields, earliest, shift), dueTimes)
		}
		s, ok := Decode(0, seal(densePrefix, fields))
		if !ok {
			if !reflect.DeepEqual(s, State{}) {
				t.Fatalf("unusable metadata is read as %+v", s)
			}
			return
		}

		end := int64(0)
		for _, r := range s.Unsettled {
			if r.From < end || r.To <= r.From || r.To > s.Mark || r.Retries < 0 {
				t.Fatalf("the runs of %+v are invalid", s)
			}
			end = r.To
		}

		metadata, fits := s.encodeDense(math.MaxInt32, s.Form)
		if again, _ := Decode(0, metadata); fits && !reflect.DeepEqual(again.ranges(), s.ranges()) {
			t.Fatalf("%+v is read back as %+v", s, again)
		}
	})
}

func BenchmarkFit(b *testing.B) {
	for _, waiting := range []int{0, 100, 1400, 3333, 16_667, 100_000} {
		s := scattered(seeded(), waiting, 0.1, once)
		b.Run(fmt.Sprint(waiting), func(b *testing.B) {
			for b.Loop() {
				s.Fit(MaxMetadata)
			}
		})
	}
}
