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
	// uncheckedReasons has the reasons why queues could not be read.
	uncheckedReasons    map[string]bool
	polledAt, expiresAt time.Time
	pollDuration        time.Duration
}

type topic struct {
	manifest *topology.Manifest
	status   *ops.Status
	// labels are the topic's formatted Prometheus labels. They are unique in a snapshot, so they also serve as its key.
	labels string
}

func (s *snapshot) isFresh() bool { return s != nil && time.Now().Before(s.expiresAt) }

func newSnapshot(discovery ops.Discovered, statuses []ops.Status) *snapshot {
	s := &snapshot{uncheckedReasons: map[string]bool{}}
	for _, reason := range discovery.Notes {
		s.uncheckedReasons[reason] = true
	}
	manifestsByLabels := map[string][]*topology.Manifest{}
	for i := range statuses {
		m := &discovery.Manifests[i]
		labels := promtext.TopicLabels(*m)
		if scope := ops.PlaceOf(*m).Scope; scope != m.VHost {
			labels += "," + promtext.Label("cloud_region", scope)
		}
		isSame := func(other *topology.Manifest) bool { return bytes.Equal(m.Encode(), other.Encode()) }
		if slices.ContainsFunc(manifestsByLabels[labels], isSame) {
			continue // two files have the same manifest
		}
		manifestsByLabels[labels] = append(manifestsByLabels[labels], m)
		if len(manifestsByLabels[labels]) > 1 {
			labels += "," + promtext.Label("redeliver_subscription", strconv.Itoa(len(manifestsByLabels[labels])))
		}
		s.topics = append(s.topics, topic{m, &statuses[i], labels})
		for _, reason := range statuses[i].Unchecked {
			s.uncheckedReasons[reason] = true
		}
	}
	return s
}
