package testtier

import (
	"slices"
	"testing"
)

func TestSample(t *testing.T) {
	all := []int{0, 1, 2, 3, 4, 5, 6, 7, 8, 9}
	t.Setenv(EnvFull, "1")
	if got := Sample(t, 3, all); !slices.Equal(got, all) {
		t.Errorf("everything is %v", got)
	}
	t.Setenv(EnvFull, "")
	t.Setenv(EnvSeed, "7")
	got := Sample(t, 3, all)
	if len(slices.Compact(slices.Clone(got))) != 3 || !slices.IsSorted(got) {
		t.Errorf("a sample of 3 is %v", got)
	}
	if again := Sample(t, 3, all); !slices.Equal(got, again) {
		t.Errorf("the same seed gave %v and %v", got, again)
	}
	if got := Sample(t, 20, all); !slices.Equal(got, all) {
		t.Errorf("20 of 10 are %v", got)
	}
}
