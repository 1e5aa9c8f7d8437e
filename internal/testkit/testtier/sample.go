package testtier

import (
	"hash/fnv"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"sync"
	"testing"
)

// EnvSeed is the variable that sets the random seed. To repeat a run, use the seed in its log.
const EnvSeed = "REDELIVER_TEST_SEED"

// Size returns its second argument in the full tier, and its first argument otherwise.
func Size(quick, full int) int {
	if IsFull() {
		return full
	}
	return quick
}

// Sample returns all elements in the full tier, and otherwise n random elements in their original order. It logs the
// seed.
func Sample[T any](t testing.TB, n int, all []T) []T {
	t.Helper()
	if IsFull() || n >= len(all) {
		return all
	}
	indexes := Rand(t).Perm(len(all))[:n]
	slices.Sort(indexes)
	sample := make([]T, n)
	for i, index := range indexes {
		sample[i] = all[index]
	}
	return sample
}

// Cases is [Sample] for a table of named cases.
func Cases[T any](t testing.TB, n int, all map[string]T) map[string]T {
	t.Helper()
	cases := make(map[string]T)
	for _, name := range Sample(t, n, slices.Sorted(maps.Keys(all))) {
		cases[name] = all[name]
	}
	return cases
}

// Rand returns a generator that is safe for concurrent use. It is seeded with the test's name and the run's seed, which
// it logs.
func Rand(t testing.TB) *rand.Rand {
	t.Helper()
	seed, err := strconv.ParseUint(os.Getenv(EnvSeed), 10, 64)
	if err != nil {
		seed = defaultSeed()
	}
	return RandWithSeed(t, seed)
}

// RandWithSeed is [Rand] with a fixed seed, such as that of a past failure.
func RandWithSeed(t testing.TB, seed uint64) *rand.Rand {
	t.Helper()
	t.Logf("random choices by %s=%d", EnvSeed, seed)
	name := fnv.New64a()
	_, _ = name.Write([]byte(t.Name()))
	return rand.New(&lockedSource{source: rand.NewPCG(seed, name.Sum64())})
}

// defaultSeed is the test binary's seed if EnvSeed is not set.
var defaultSeed = sync.OnceValue(rand.Uint64)

type lockedSource struct {
	mu     sync.Mutex
	source rand.Source
}

func (s *lockedSource) Uint64() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.source.Uint64()
}
