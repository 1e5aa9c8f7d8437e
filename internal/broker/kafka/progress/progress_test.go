package progress

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"hash/crc32"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"
)

var sample = State{Mark: 2_000_000, Open: true, Unsettled: []Run{
	{100, 101, History{Retries: 2, Due: time.UnixMilli(1_800_000_000_500)}},
	{105, 1_000_000, History{}},
	{1_000_007, 1_000_008, History{Retries: 40, Crashes: 3, Due: time.UnixMilli(1_799_999_990_000)}},
}}

// golden is stored in brokers. It must stay readable.
const golden = "redeliver1:ZJyIegEAFIrQkY6GAQQB14M9B8YCA9EBPGnHtA"

func TestGolden(t *testing.T) {
	if got, lowered := sample.Encode(MaxMetadata); got != golden || lowered != 0 {
		t.Errorf("Encode = %q, %d", got, lowered)
	}
	if got, ok := Decode(100, golden); !ok || !reflect.DeepEqual(got, sample) {
		t.Errorf("Decode = %+v, %t", got, ok)
	}
}

func TestLossIsStoredUntilItsWindowEnds(t *testing.T) {
	s, at := sample, time.Unix(1_800_000_000, 0)
	s.Loss.Add(7, at.Add(-time.Minute-LossWindow))
	s.Loss.Add(20, at.Add(-time.Minute))
	s.Loss.Add(30, at)
	s.Loss.Add(0, at.Add(time.Minute))
	metadata, _ := s.Encode(MaxMetadata)
	got, _ := Decode(100, metadata)
	if !reflect.DeepEqual(got, s) || got.Loss.Recent(at) != 50 || got.Loss.Recent(at.Add(LossWindow)) != 0 {
		t.Errorf("Decode = %+v", got)
	}
}

// The format redeliver1 allows only line breaks after its base64. A member that could not decode a commit would repeat
// its settled records and forget its retry counts.
func TestEarlierReleasesReadACommitWithALoss(t *testing.T) {
	s := sample
	s.Loss.Add(50, time.Unix(1_800_000_000, 0))
	want, _ := base64.RawStdEncoding.Strict().DecodeString(golden[len(prefix):])
	for _, limit := range []int{len(golden), MaxMetadata} {
		metadata, lowered := s.Encode(limit)
		got, err := base64.RawStdEncoding.Strict().DecodeString(strings.TrimPrefix(metadata, prefix))
		if err != nil || !bytes.Equal(got, want) || lowered != 0 || len(metadata) > limit {
			t.Errorf("limit %d: they read %q as %x, want %x; error: %v", limit, metadata, got, want, err)
		}
	}
}

func TestUnusableMetadataSkipsNothing(t *testing.T) {
	check := func(offset int64, metadata string) {
		t.Helper()
		if got, ok := Decode(offset, metadata); ok || !reflect.DeepEqual(got, State{Mark: max(0, offset)}) {
			t.Errorf("Decode(%d, %q) = %+v, %t", offset, metadata, got, ok)
		}
	}
	for _, offset := range []int64{-1, 0, 99, 101} {
		check(offset, golden)
	}
	for _, foreign := range []string{"", "AgAAAYGq0Z3x", "kgo-3f1c", `{"a":1}`, "redeliver3:" + golden[len(prefix):]} {
		check(100, foreign)
	}
	for i := range golden {
		check(100, golden[:i])
		check(100, golden[:i]+string(golden[i]^1)+golden[i+1:])
	}
}

func TestDueIsNeverEarly(t *testing.T) {
	due := time.UnixMilli(1_800_000_000_000).Add(time.Nanosecond)
	metadata, _ := State{Mark: 1, Unsettled: []Run{{0, 1, History{Due: due}}}}.Encode(MaxMetadata)
	if got, _ := Decode(0, metadata); !got.Unsettled[0].Due.Equal(time.UnixMilli(1_800_000_000_100)) {
		t.Errorf("due = %v", got.Unsettled[0].Due)
	}
}

func TestLoweredMarkKeepsEveryUnsettledOffset(t *testing.T) {
	var s State
	for i := range int64(3000) {
		s.Append(Run{20 * i, 20*i + 1, History{Retries: 3, Due: time.UnixMilli(1_800_000_000_000 + i%7*1000)}})
	}
	for _, limit := range []int{0, 20, 30, 40, 1000, MaxMetadata} {
		metadata, lowered := s.Encode(limit)
		got, _ := Decode(s.Offset(), metadata)
		if len(metadata) > limit || lowered == 0 || got.Mark != s.Mark-lowered {
			t.Fatalf("limit %d: %d characters, lowered by %d to %d", limit, len(metadata), lowered, got.Mark)
		}
		for offset := range s.Mark {
			if got.Settled(offset) != (s.Settled(offset) && offset < got.Mark) {
				t.Fatalf("limit %d: offset %d is wrong", limit, offset)
			}
		}
		if limit == MaxMetadata && len(got.Unsettled) < 1000 {
			t.Errorf("only %d runs fit", len(got.Unsettled))
		}
	}
}

func TestSettleAgreesWithASet(t *testing.T) {
	const size = 60
	random := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		var s State
		settled := map[int64]bool{}
		for range 12 {
			from := random.Int64N(size - 5)
			to := from + random.Int64N(5)
			s.Settle(from, to)
			for ; from < to; from++ {
				settled[from] = true
			}
			metadata, _ := s.Encode(MaxMetadata)
			got, ok := Decode(s.Offset(), metadata)
			if !ok || got.Count(0, size) != int64(size-len(settled)) {
				t.Fatalf("%+v is read as %+v, want %v", s, got, settled)
			}
			for offset := range int64(size) {
				if got.Settled(offset) != settled[offset] {
					t.Fatalf("offset %d of %+v, want %v", offset, got, settled)
				}
			}
		}
	}
}

// FuzzDecode adds a valid checksum, so that the input reaches the parser.
func FuzzDecode(f *testing.F) {
	b, _ := base64Encoding.DecodeString(golden[len(prefix):])
	f.Add(int64(100), b[:len(b)-crc32.Size])
	f.Add(int64(0), []byte{0, 5, 0, 0, 1, 0})
	f.Fuzz(func(t *testing.T, offset int64, b []byte) {
		Decode(offset, string(b))
		sum := binary.BigEndian.AppendUint32(b[:len(b):len(b)], crc32.ChecksumIEEE(b))
		s, ok := Decode(offset, prefix+base64Encoding.EncodeToString(sum))
		if s.Offset() != max(0, offset) {
			t.Fatalf("the offset of %+v is not %d", s, offset)
		}
		metadata, _ := s.Encode(1 << 30)
		if again, _ := Decode(offset, metadata); ok && !reflect.DeepEqual(again, s) {
			t.Fatalf("%+v is read back as %+v", s, again)
		}
	})
}

func TestDueTimesAreDroppedBeforeSettledOffsets(t *testing.T) {
	var s State
	for i := range int64(1250) {
		s.Append(Run{20 * i, 20*i + 1, History{Retries: 3, Due: time.UnixMilli(1_800_000_000_000 + i%7*30_000)}})
	}
	metadata, lowered := s.Encode(MaxMetadata)
	got, _ := Decode(0, metadata)
	hasAllRuns := slices.Equal(slices.Collect(got.runs(0)), slices.Collect(s.runs(0)))
	if lowered != 0 || len(metadata) > MaxMetadata || !hasAllRuns {
		t.Fatalf("%d characters, lowered by %d, %d runs", len(metadata), lowered, len(got.Unsettled))
	}
	if !reflect.DeepEqual(got.Unsettled[:200], s.Unsettled[:200]) {
		t.Error("the due times that fit are lost")
	}
}
