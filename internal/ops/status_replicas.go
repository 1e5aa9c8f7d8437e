package ops

import (
	"context"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/redeliver/terraform-provider-redeliver/internal/retrying"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// CountRetries adds what the replicas know to the statuses with unacked messages: how many wait, and which replicas are
// full. The messages of a replica that does not answer stay in [Status.MaybeRetrying]. To every status it adds the
// replicas' running calls, their pauses, and any other retry policy that they run. The error is about an invalid
// address.
func (r Replicas) CountRetries(ctx context.Context, manifests []topology.Manifest, statuses []Status) error {
	if len(r.Addresses) == 0 {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, defaultCountLag)
	defer cancel()

	var group errgroup.Group
	var all *survey
	group.Go(func() (err error) {
		withoutMessages := r
		withoutMessages.query.OnlyCalls = true
		all, err = withoutMessages.findAll(ctx, topology.Manifest{}, func(retrying.Queue) bool { return true })
		return err
	})
	for i := range statuses {
		s := &statuses[i]
		if s.RetriesHint != "" {
			s.RetriesHint = "to see which messages wait for a retry, pass the same instances to: redeliver retries summary " +
				selectorOf(manifests[i], manifests[i].WorkQueue.Name)
		}
		if !slices.ContainsFunc(s.Queues, hasUnacked) {
			continue
		}

		group.Go(func() error {
			found, err := r.survey(ctx, manifests[i], nil, 0)
			if err == nil {
				s.addReports(found)
			}
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return err
	}
	defer all.close()

	for i := range statuses {
		statuses[i].addInstances(r, manifests[i], all)
	}
	return nil
}

// addInstances adds what the replicas say about themselves.
func (s *Status) addInstances(r Replicas, m topology.Manifest, all *survey) {
	queues := all.queuesOf(m)
	unanswered := all.unanswered()

	s.addCalls(r, m, queues)
	s.addPauses(m, queues, len(unanswered) == 0)
	s.Notes = append(s.Notes, policyNotes(m, queues)...)

	if len(unanswered) > 0 {
		s.Notes = append(s.Notes, fmt.Sprintf("there is no answer from %s, so calls and pauses may be missing.",
			instanceList(unanswered)))
	}
}

func hasUnacked(q Queue) bool { return q.Unacked != nil && *q.Unacked > 0 }

func (s *Status) addReports(found *replicaReports) {
	if s.MaybeRetrying > 0 {
		held := s.Messages(topology.RoleHold)
		most := s.Retrying + s.MaybeRetrying
		s.Retrying = max(s.Retrying, held+int64(found.waiting+found.unlisted))
		s.MaybeRetrying = max(0, most-max(s.Retrying, held+int64(found.unsettled)))
	}

	s.NeedsAttention = append(s.NeedsAttention, found.full...)
}
