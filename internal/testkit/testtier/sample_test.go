package testtier

import (
	"maps"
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

func TestCases(t *testing.T) {
	all := map[string]int{"a": 1, "b": 2, "c": 3}
	t.Setenv(EnvFull, "1")
	if got := Cases(t, 2, all); !maps.Equal(got, all) {
		t.Errorf("a full run has the cases %v", got)
	}
	t.Setenv(EnvFull, "")
	got := Cases(t, 2, all)
	if len(got) != 2 {
		t.Errorf("a sample of 2 is %v", got)
	}
	for name, value := range got {
		if value != all[name] {
			t.Errorf("case %q is %d, want %d", name, value, all[name])
		}
	}
}
