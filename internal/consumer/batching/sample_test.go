package batching

import (
	"slices"
	"testing"
)

func TestSampleHasTheNewMessageAmongRetries(t *testing.T) {
	t.Parallel()
	for position := range 100 {
		members := make([]*Member, 100)
		for i := range members {
			members[i] = &Member{Retries: 2}
		}
		members[position].Retries = 0

		if got := sample(members); len(got) != 7 || !slices.Contains(got, members[position]) {
			t.Errorf("the sample of %d lacks member %d", len(got), position)
		}
	}
}
