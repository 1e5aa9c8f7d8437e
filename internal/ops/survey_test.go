package ops

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/retrying"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// TestSurveyWaitsForACountThatLags has a broker count five messages for longer than [idleCountLag].
func TestSurveyWaitsForACountThatLags(t *testing.T) {
	t.Parallel()
	testtier.Slow(t)
	for name, tt := range map[string]struct {
		delivered   uint64
		unaccounted int
	}{"the replica has finished them": {5, 0}, "the replica has never seen them": {0, 5}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			replica := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				queues := []retrying.Queue{{Queue: "orders", Instance: "a", Delivered: tt.delivered}}
				_ = json.NewEncoder(w).Encode(retrying.Report{Time: time.Now(), Queues: queues})
			}))
			defer replica.Close()
			var m topology.Manifest
			m.WorkQueue.Name = "orders"
			start := time.Now()
			count := func(context.Context) (HiddenCount, error) {
				if time.Since(start) < idleCountLag+2*time.Second {
					return HiddenCount{Messages: 5}, nil
				}
				return HiddenCount{}, nil
			}
			found, err := Replicas{Addresses: []string{replica.URL}}.survey(t.Context(), m, count, time.Minute)
			if err != nil || found.unknown.Unaccounted != tt.unaccounted {
				t.Errorf("got %+v, %v", found, err)
			}
		})
	}
}

// TestSurveyDistrustsAnOldCount asks one replica, which has one waiting retry.
func TestSurveyDistrustsAnOldCount(t *testing.T) {
	t.Parallel()

	for name, tt := range map[string]struct {
		consumers, first, later int
		isIncomplete            bool
	}{
		"it is the only replica":                {consumers: 1, first: 1, later: 1},
		"the others have no retries":            {consumers: 3, first: 1, later: 1},
		"an old count matches by chance":        {consumers: 3, first: 1, later: 3, isIncomplete: true},
		"the count is never brought up to date": {consumers: 3, isIncomplete: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			replica := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				_ = json.NewEncoder(w).Encode(retrying.Report{
					Time:     time.Now(),
					Queues:   []retrying.Queue{{Queue: "orders", Instance: "a", Unsettled: 1, Delivered: 1}},
					Messages: []retrying.Message{{Queue: "orders"}},
				})
			}))
			defer replica.Close()

			next := tt.first
			count := func(context.Context) (HiddenCount, error) {
				n := HiddenCount{Messages: next, Consumers: &tt.consumers}
				next = tt.later
				return n, nil
			}

			var m topology.Manifest
			m.WorkQueue.Name = "orders"
			found, err := Replicas{Addresses: []string{replica.URL}}.survey(t.Context(), m, count, time.Second)
			if err != nil || found.unknown.IsIncomplete() != tt.isIncomplete {
				t.Errorf("got %+v, %v", found, err)
			}
		})
	}
}

// TestSurveyTrustsAFullCountOfSubscriptions has a broker whose statistics show two retries more than the replica has.
func TestSurveyTrustsAFullCountOfSubscriptions(t *testing.T) {
	t.Parallel()

	for name, tt := range map[string]struct {
		reported   *int
		subscribed *int
		isComplete bool
	}{
		"the replica has every subscription": {reported: new(7), subscribed: new(7), isComplete: true},
		"another instance has one":           {reported: new(7), subscribed: new(8)},
		"the replica reports none":           {subscribed: new(1)},
		"nobody is subscribed":               {reported: new(0), subscribed: new(0)},
		"the broker has no current count":    {reported: new(7)},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			replica := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				queue := retrying.Queue{Queue: "orders", Instance: "a", Unsettled: 1, Subscriptions: tt.reported}
				_ = json.NewEncoder(w).Encode(retrying.Report{Time: time.Now(), Queues: []retrying.Queue{queue}})
			}))
			defer replica.Close()

			counts := 0
			count := func(context.Context) (HiddenCount, error) {
				counts++
				return HiddenCount{Messages: 3, Consumers: new(9), Subscribed: tt.subscribed}, nil
			}

			var m topology.Manifest
			m.WorkQueue.Name = "orders"
			found, err := Replicas{Addresses: []string{replica.URL}}.survey(t.Context(), m, count, time.Second)
			if err != nil || found.unknown.IsIncomplete() == tt.isComplete || tt.isComplete && counts != 1 {
				t.Errorf("after %d counts, got %+v, %v", counts, found, err)
			}
		})
	}
}

func TestSurveyKeepsGroupsApart(t *testing.T) {
	t.Parallel()

	report := retrying.Report{Time: time.Now()}
	for _, group := range []string{"audit", "billing"} {
		report.Queues = append(report.Queues, retrying.Queue{Queue: "events", Group: group})
		report.Messages = append(report.Messages, retrying.Message{Handle: "h" + group, Queue: "events", Group: group})
	}
	replica := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_ = json.NewEncoder(w).Encode(report)
	}))
	defer replica.Close()

	var m topology.Manifest
	m.WorkQueue = topology.ManifestQueue{Name: "events", Redis: &topology.RedisQueue{Group: "billing"}}
	found, err := Replicas{Addresses: []string{replica.URL}}.survey(t.Context(), m, nil, 0)
	if err != nil || len(found.reports) != 1 {
		t.Fatalf("got %+v, %v", found, err)
	}

	for _, r := range found.reports {
		if r.Group == "audit" {
			t.Errorf("another group's retry was selected: %+v", r)
		}
	}
}
