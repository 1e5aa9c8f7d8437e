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

		// The first two were read from RabbitMQ 4.3, while thousands of retries became due.
		"subscriptions end slowly":      {[]int{91, 86, 87, 81, 85, 80, 80, 82, 76}, true},
		"subscriptions end quickly":     {[]int{114, 109, 108, 101, 104, 97, 102, 100, 92}, true},
		"they end without a pulse":      {[]int{114, 109, 108, 101, 101, 97, 98, 92, 85}, false},
		"a count fails during a resize": {[]int{2, 7, 2, 0, 7}, true},
		"a deploy in uneven batches":    {[]int{20, 23, 19, 23, 19}, false},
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
