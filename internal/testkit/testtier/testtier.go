// Package testtier says how much of the tests a run is for.
//
//   - go test -short: what needs no broker and no emulator, and takes less than a second.
//   - make test: every resource and strategy, on a real broker. Conventions, kill points and loads are sampled.
//   - make test-full, which sets [EnvFull]: everything.
//
// Like rmqtest, it must not import any other package of this module.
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
	// EnvFull is "1" where everything is to be run.
	EnvFull = "REDELIVER_TEST_FULL"
	// envLeftOut names a directory that gets one file for each test that [Full] skips.
	envLeftOut = "REDELIVER_TEST_LEFT_OUT"
	// EnvSeed repeats the random choices of an earlier run, whose log has the number.
	EnvSeed = "REDELIVER_TEST_SEED"
)

// IsFull tells whether everything is to be run.
func IsFull() bool { return os.Getenv(EnvFull) == "1" }

// Full skips a test unless everything is to be run.
func Full(t testing.TB) {
	t.Helper()
	if !IsFull() {
		if dir := os.Getenv(envLeftOut); dir != "" {
			if mark, err := os.CreateTemp(dir, ""); err == nil {
				_ = mark.Close()
			}
		}
		t.Skip("long test: set " + EnvFull + "=1 to run it")
	}
}

// Slow skips a test that takes more than a second where only quick ones are to be run.
func Slow(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("takes more than a second")
	}
}

// Size returns full where everything is to be run, and quick otherwise.
func Size(quick, full int) int {
	if IsFull() {
		return full
	}
	return quick
}

// Sample returns all of these where everything is to be run, and otherwise n of them, in their order. Which they are
// differs from run to run; the log has the seed.
func Sample[T any](t testing.TB, n int, all []T) []T {
	t.Helper()
	if IsFull() || n >= len(all) {
		return all
	}
	picked := Rand(t).Perm(len(all))[:n]
	slices.Sort(picked)
	sample := make([]T, n)
	for i, at := range picked {
		sample[i] = all[at]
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

// Rand makes a test's random choices, for any number of goroutines. They depend on the run's seed, which the log has, and
// on the test's name.
func Rand(t testing.TB) *rand.Rand {
	t.Helper()
	seed, err := strconv.ParseUint(os.Getenv(EnvSeed), 10, 64)
	if err != nil {
		seed = ownSeed()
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

// ownSeed is the seed of a package whose tests are run without one.
var ownSeed = sync.OnceValue(rand.Uint64)

type lockedSource struct {
	mu     sync.Mutex
	source rand.Source
}

func (s *lockedSource) Uint64() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.source.Uint64()
}
