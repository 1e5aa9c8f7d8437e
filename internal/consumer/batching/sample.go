package batching

import (
	"cmp"
	"math/bits"
	"slices"
)

// sample chooses the few members that are tried alone, to tell an outage from a batch with many poison messages. It
// prefers the members with the fewest retries, because they are the most likely to be healthy.
func sample(members []*Member) []*Member {
	if len(members) == 0 {
		return nil
	}
	fewest := slices.MinFunc(members, func(a, b *Member) int { return cmp.Compare(a.Retries, b.Retries) }).Retries

	var newest, others []*Member
	for _, m := range members {
		if m.Retries == fewest {
			newest = append(newest, m)
		} else {
			others = append(others, m)
		}
	}

	size := bits.Len(uint(len(members)))
	chosen := spread(newest, size)
	return append(chosen, spread(others, size-len(chosen))...)
}

// spread returns up to n members from the whole list, the last member first. Poison messages often come in a run or at
// a fixed interval, so the choices alternate between even and odd places.
func spread(members []*Member, n int) []*Member {
	if len(members) <= n {
		return members
	}
	chosen := make([]*Member, n)
	for i := range n {
		distance := i * len(members) / n
		if distance%2 != i%2 && len(members) >= 2*n {
			distance++
		}
		chosen[i] = members[len(members)-1-distance]
	}
	return chosen
}
