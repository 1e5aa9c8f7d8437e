package rmqtopology

import (
	"testing"
)

func TestPulseDetector(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		counts []int
		want   bool
	}{
		"a pulse":                 {[]int{1, 2, 7, 2, 2, 7}, true},
		"a count during a step":   {[]int{7, 2, 4, 7, 2}, true},
		"a pulse that has ended":  {[]int{2, 7, 2, 7, 2, 2}, false},
		"a rolling deploy":        {[]int{3, 4, 3, 4, 3, 4}, false},
		"a blue-green deploy":     {[]int{5, 10, 10, 5}, false},
		"a deploy in batches":     {[]int{20, 25, 25, 25, 25, 25, 20, 20, 20, 20, 20, 25}, false},
		"scaling up":              {[]int{5, 10, 15, 20, 25}, false},
		"repeated leader changes": {[]int{5, 0, 5, 0, 5}, false},
	} {
		var d PulseDetector
		var got bool
		for _, n := range tc.counts {
			got = d.Observe(n)
		}
		if got != tc.want {
			t.Errorf("%s: got %v, want %v", name, got, tc.want)
		}
	}
}
