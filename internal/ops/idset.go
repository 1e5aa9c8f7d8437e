package ops

import (
	"fmt"
	"slices"
	"strings"
)

// idSet records which ids of a list were seen. It needs five bytes for each id, a tenth of what a map needs.
type idSet struct {
	ids []string
	// sorted has the indexes of ids, in the order of their values.
	sorted    []int32
	isSeen    []bool
	seenCount int
}

func newIDSet(ids []string) *idSet {
	sorted := make([]int32, len(ids))
	for i := range sorted {
		sorted[i] = int32(i)
	}
	slices.SortFunc(sorted, func(a, b int32) int { return strings.Compare(ids[a], ids[b]) })

	return &idSet{ids: ids, sorted: sorted, isSeen: make([]bool, len(ids))}
}

// see reports whether id is listed, and marks each of its entries as seen.
func (s *idSet) see(id string) bool {
	at, isListed := slices.BinarySearchFunc(s.sorted, id, func(i int32, id string) int {
		return strings.Compare(s.ids[i], id)
	})

	for _, i := range s.sorted[at:] {
		if s.ids[i] != id || s.isSeen[i] {
			break
		}
		s.isSeen[i] = true
		s.seenCount++
	}
	return isListed
}

// UnseenIDCount is the number of entries of IDs that no message has had so far.
func (f *Filters) UnseenIDCount() int {
	if f.listedIDs == nil {
		return len(f.IDs)
	}
	return len(f.IDs) - f.listedIDs.seenCount
}

// UnseenIDs returns the entries of IDs that no message has had so far. It stops at 16 MiB of JSON, because encoding
// takes several times that memory.
func (f *Filters) UnseenIDs() (unseen []string) {
	const maxBytes = 16 << 20

	size := 0
	for i, id := range f.IDs {
		if f.listedIDs != nil && f.listedIDs.isSeen[i] {
			continue
		}
		if size += len(id) + len(`    "",`); size > maxBytes {
			break
		}
		unseen = append(unseen, id)
	}
	return unseen
}

// SampleIDs returns the first of total ids for a message, and a text such as " and 5 more" if that leaves some out.
func SampleIDs(ids []string, total int) (sample []string, more string) {
	const (
		maxIDs     = 10
		maxIDBytes = 255
	)

	for _, id := range ids[:min(len(ids), maxIDs)] {
		if len(id) > maxIDBytes {
			id = truncate(id, maxIDBytes) + "..."
		}
		sample = append(sample, id)
	}

	if total > len(sample) {
		more = fmt.Sprintf(" and %s more", FormatCount(total-len(sample)))
	}
	return sample, more
}
