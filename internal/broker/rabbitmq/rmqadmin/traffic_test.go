package rmqadmin

import "testing"

func TestIsFlowing(t *testing.T) {
	t.Parallel()
	// Each character is five seconds, with the newest first. An x has messages.
	for history, want := range map[string]bool{
		"":                                false,
		"........":                        false,
		"xxxx":                            true,
		".xxx":                            true,
		"..xx":                            false,
		"..x.....":                        false,
		"....x...x...x":                   true,
		"......x...x...x":                 false,
		"............x...........x":       true,
		"...............x..............x": false,
		"..xx....................x":       false,
	} {
		samples := make(Series, len(history)+1)
		for i := len(history) - 1; i >= 0; i-- {
			samples[i] = samples[i+1]
			if history[i] == 'x' {
				samples[i].Value++
			}
		}

		if got := samples.isFlowing(); got != want {
			t.Errorf("%q is flowing: %v, want %v", history, got, want)
		}
	}
}
