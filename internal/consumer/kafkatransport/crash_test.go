package kafkatransport

import (
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/progress"
)

func TestACrashTracksABoundedSampleOfRetries(t *testing.T) {
	t.Parallel()
	for waiting, c := range map[int64]struct{ least, most int }{10_000: {10_000, 10_000}, 100_000: {10_000, 12_000}} {
		prior := progress.State{Open: true}
		prior.Append(progress.Run{To: waiting, History: progress.History{Retries: 1}})
		metadata, _ := prior.Encode(progress.MaxMetadata)
		p := newPartition(source{}, 0, 0, metadata)
		shareCrashTracking([]*partition{p})

		tracked := 0
		for offset := range waiting {
			if p.mustTrack(&entry{offset: offset}) {
				tracked++
			}
		}
		if tracked < c.least || tracked > c.most {
			t.Errorf("%d of %d retries are tracked", tracked, waiting)
		}

		hasCrashed := &entry{history: progress.History{Crashes: 1}}
		if !p.mustTrack(hasCrashed) || !p.mustTrack(&entry{offset: waiting - 1}) || !p.mustTrack(&entry{offset: waiting}) {
			t.Errorf("of %d retries, a suspect is not tracked", waiting)
		}
	}
}
