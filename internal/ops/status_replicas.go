package ops

import (
	"context"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// CountRetries adds what the replicas know to the statuses with unacked messages: how many wait, and which replicas are
// full. The messages of a replica that does not answer stay in [Status.MaybeRetrying]. It also notes the replicas that
// run another retry policy than the manifest's. The error is about an invalid address.
func (r Replicas) CountRetries(ctx context.Context, manifests []topology.Manifest, statuses []Status) error {
	if len(r.Addresses) == 0 {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, defaultCountLag)
	defer cancel()

	var group errgroup.Group
	var policies []runningPolicy
	group.Go(func() (err error) {
		policies, err = r.runningPolicies(ctx)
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
	err := group.Wait()

	for i := range statuses {
		statuses[i].Notes = append(statuses[i].Notes, policyNotes(manifests[i], policies)...)
	}
	return err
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
