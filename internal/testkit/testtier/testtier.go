// Package testtier selects which tests a run includes. There are three tiers:
//
//   - make test, which runs go test -short: tests that need no broker or emulator, and take less than a second.
//   - make test-brokers: every functional test, once, on real brokers. It runs only a sample of the seeds, of the
//     naming conventions, of the loads, and of the points at which crash tests kill a process.
//   - the full tier, which [EnvFull] selects: the long tests too, and all of each sample. make test-full runs only the
//     tests that this changes.
//
// It must not import any other package of this module.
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

const (
	// EnvFull is the variable that selects the full tier if it is "1".
	EnvFull = "REDELIVER_TEST_FULL"
	// EnvSeed is the variable that sets the random seed. To repeat a run, use the seed in its log.
	EnvSeed = "REDELIVER_TEST_SEED"
)

// IsFull reports whether this run is in the full tier.
func IsFull() bool { return os.Getenv(EnvFull) == "1" }

// Full skips a test outside the full tier. It is for the few tests that wait for a broker's default timeout, or that
// repeat another test at scale.
func Full(t testing.TB) {
	t.Helper()
	if !IsFull() {
		t.Skip("long test: set " + EnvFull + "=1 to run it")
	}
}

// Slow skips a test under -short. Call it in tests that take more than a second.
func Slow(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("takes more than a second")
	}
}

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
