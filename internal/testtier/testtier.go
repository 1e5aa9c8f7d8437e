// Package testtier says how much of the tests a run is for.
//
//   - go test -short: what needs no broker and takes less than a second.
//   - make test: every kind of resource, strategy and failure, on a real broker. Of long series a sample.
//   - make test-full, which sets [EnvFull]: everything.
//
// Like brokertest, it must not import any other package of this module.
package testtier

import (
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"testing"
	"time"
)

const (
	// EnvFull is "1" where everything is to be run.
	EnvFull = "REDELIVER_TEST_FULL"
	// EnvSeed repeats the samples of an earlier run, whose log has the number.
	EnvSeed = "REDELIVER_TEST_SEED"
)

// IsFull tells whether everything is to be run.
func IsFull() bool { return os.Getenv(EnvFull) == "1" }

// Full skips a test unless everything is to be run.
func Full(t testing.TB) {
	t.Helper()
	if !IsFull() {
		t.Skip("runs in make test-full only")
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
	seed, err := strconv.ParseUint(os.Getenv(EnvSeed), 10, 64)
	if err != nil {
		seed = uint64(time.Now().UnixNano())
	}
	t.Logf("%d of %d, by %s=%d", n, len(all), EnvSeed, seed)
	picked := rand.New(rand.NewPCG(seed, 0)).Perm(len(all))[:n]
	slices.Sort(picked)
	sample := make([]T, n)
	for i, at := range picked {
		sample[i] = all[at]
	}
	return sample
}
