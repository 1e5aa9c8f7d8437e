package exporter

import (
	"bytes"
	"slices"
	"strconv"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/metrics/prom"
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
	labels   prom.Labels
}

// key identifies a topic across polls. Its labels are unique in a snapshot.
func (t topic) key() string { return t.labels.String() }

func (s *snapshot) isFresh() bool { return s != nil && time.Now().Before(s.expiresAt) }

func newSnapshot(discovery ops.Discovered, statuses []ops.Status) *snapshot {
	s := &snapshot{uncheckedReasons: map[string]bool{}}
	for _, reason := range discovery.AllNotes() {
		s.uncheckedReasons[reason] = true
	}
	manifestsByLabels := map[string][]*topology.Manifest{}
	for i := range statuses {
		m := &discovery.Manifests[i]
		labels := prom.TopicLabels(*m)
		if scope := ops.PlaceOf(*m).Scope; scope != m.VHost {
			labels = labels.With("cloud_region", scope)
		}
		key := labels.String()
		isSame := func(other *topology.Manifest) bool { return bytes.Equal(m.Encode(), other.Encode()) }
		if slices.ContainsFunc(manifestsByLabels[key], isSame) {
			continue // two files have the same manifest
		}
		manifestsByLabels[key] = append(manifestsByLabels[key], m)
		if len(manifestsByLabels[key]) > 1 {
			labels = labels.With("redeliver_subscription", strconv.Itoa(len(manifestsByLabels[key])))
		}
		s.topics = append(s.topics, topic{m, &statuses[i], labels})
		for _, reason := range statuses[i].Unchecked {
			s.uncheckedReasons[reason] = true
		}
	}
	return s
}
