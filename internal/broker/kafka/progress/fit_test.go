package progress

import (
	"math/rand/v2"
	"testing"
)

// stored returns what the next owner reads.
func stored(t *testing.T, s State, limit int) State {
	t.Helper()
	metadata, reported := s.Fit(limit)
	got, _ := Decode(s.Offset(), metadata)
	if len(metadata) > limit {
		t.Fatalf("%d characters exceed the limit of %d", len(metadata), limit)
	}
	if n := repeats(s, got); n != reported {
		t.Fatalf("%d settled offsets are repeated, but Fit reports %d", n, reported)
	}
	return got
}

func repeats(s, stored State) int64 { return stored.Count(0, s.Mark) - s.Count(0, s.Mark) }

func TestFitLeavesASmallStateAlone(t *testing.T) {
	if got, repeats := sample.Fit(MaxMetadata); got != golden || repeats != 0 {
		t.Errorf("Fit = %q, %d", got, repeats)
	}
}

func TestFitKeepsTheLargestSettledRanges(t *testing.T) {
	const bursts, each = 100, 1000
	var s State
	for burst := range int64(bursts) {
		for i := range int64(each) {
			offset := burst*1_000_000 + 2*i
			s.Append(Run{offset, offset + 1, History{Retries: 1}})
		}
	}
	s.Mark += 1_000_000

	if n := repeats(s, stored(t, s, MaxMetadata)); n >= bursts*(each-1) {
		t.Errorf("%d settled offsets are repeated, want only some within the bursts", n)
	}
}

func TestFitKeepsTheLowerCountOfNeighbours(t *testing.T) {
	var s State
	for i := range int64(100_000) {
		s.Append(Run{i, i + 1, History{Retries: 2 + int(i%2)}})
	}

	got := stored(t, s, MaxMetadata)
	if _, h := got.Next(99_999); h.Retries != 2 {
		t.Errorf("the last record has %d retries", h.Retries)
	}
}

func TestFitLosesNothingAndRaisesNoCount(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for _, limit := range []int{0, 30, 100, 1000, MaxMetadata} {
		var s State
		for i := range 20_000 {
			r := Run{From: s.Mark + random.Int64N(4), History: History{Retries: random.IntN(3)}}
			r.To = r.From + 1
			if i == 15_000 {
				r.Crashes = 2
			}
			s.Append(r)
		}

		got := stored(t, s, limit)
		for offset := range s.Mark {
			next, want := s.Next(offset)
			if next != offset {
				want = History{}
			}

			_, h := got.Next(offset)
			switch {
			case got.Settled(offset) && next == offset:
				t.Fatalf("limit %d: offset %d is lost", limit, offset)
			case got.Settled(offset):
			case h.Retries > want.Retries, limit >= 100 && h.Crashes != want.Crashes:
				t.Fatalf("limit %d: offset %d has %+v instead of %+v", limit, offset, h, want)
			}
		}
	}
}
