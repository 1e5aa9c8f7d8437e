package exporter

import (
	"bytes"
	"slices"
	"strconv"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/metrics/promtext"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// snapshot is the result of a successful poll. It does not change once it is published.
type snapshot struct {
	topics []topic
	// unchecked has the reasons why queues could not be read.
	unchecked   map[string]bool
	at, expires time.Time
	took        time.Duration
}

type topic struct {
	manifest *topology.Manifest
	status   *ops.Status
	// labels are unique in a snapshot.
	labels string
}

func (s *snapshot) isFresh() bool { return s != nil && time.Now().Before(s.expires) }

func newSnapshot(found ops.Discovered, statuses []ops.Status) *snapshot {
	s := &snapshot{unchecked: map[string]bool{}}
	for _, reason := range found.Notes {
		s.unchecked[reason] = true
	}
	alike := map[string][]*topology.Manifest{}
	for i := range statuses {
		m := &found.Manifests[i]
		labels := promtext.TopicLabels(*m)
		if scope := ops.PlaceOf(*m).Scope; scope != m.VHost {
			labels += "," + promtext.Label("cloud_region", scope)
		}
		same := func(other *topology.Manifest) bool { return bytes.Equal(m.Encode(), other.Encode()) }
		if slices.ContainsFunc(alike[labels], same) {
			continue // two files have the same manifest
		}
		if alike[labels] = append(alike[labels], m); len(alike[labels]) > 1 {
			labels += "," + promtext.Label("redeliver_subscription", strconv.Itoa(len(alike[labels])))
		}
		s.topics = append(s.topics, topic{m, &statuses[i], labels})
		for _, reason := range statuses[i].Unseen {
			s.unchecked[reason] = true
		}
	}
	return s
}
