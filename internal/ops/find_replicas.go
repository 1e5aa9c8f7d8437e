package ops

import (
	"context"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/retrying"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// askReplicas collects what the replicas know. It asks again if their answers reveal other ids of the message.
func (f *finder) askReplicas(ctx context.Context) error {
	if len(f.Replicas.Addresses) == 0 {
		return nil
	}

	for hasNewIDs := true; hasNewIDs; {
		s, err := f.surveyReplicas(ctx)
		if err != nil {
			return err
		}

		hasNewIDs = false
		for _, e := range f.evidence {
			f.readAnswers(s, e)
			hasNewIDs = f.addIDs(e.reportedIDs) || hasNewIDs
		}
	}
	return nil
}

func (f *finder) surveyReplicas(ctx context.Context) (*survey, error) {
	isWanted := func(q retrying.Queue) bool {
		return slices.ContainsFunc(f.Topics, func(m topology.Manifest) bool {
			return isWorkQueue(m, q.VHost, q.Queue, q.Group)
		})
	}

	replicas := f.Replicas
	replicas.query = retrying.Query{IDs: slices.Clone(f.ids)}
	s, err := replicas.findAll(ctx, topology.Manifest{}, isWanted)
	if err != nil {
		return nil, err
	}
	defer s.close()
	s.listRest(ctx) // an older replica lists all its retries, in pages

	for _, cause := range s.unknown.causes {
		f.trace.noteGap("the result is incomplete: %v.", cause)
	}
	consumesTopic := func(a *answer) bool { return slices.ContainsFunc(a.Queues, isWanted) }
	if len(s.unknown.causes) == 0 && !slices.ContainsFunc(s.answers, consumesTopic) {
		f.trace.noteGap("the result is incomplete: the instances consume only other topics; check their addresses.")
	}
	return s, nil
}

// readAnswers replaces the replicas' evidence about one topic.
func (f *finder) readAnswers(s *survey, e *evidence) {
	e.attempts = nil
	e.sightings = nil

	for _, q := range s.queuesOf(e.manifest) {
		switch h := q.History; {
		case h == nil:
			f.noteOlderReplica(q)
		case h.NeedsToken:
			f.trace.noteGap("the result is incomplete: %v.", f.Replicas.missingToken(q.Queue))
		default:
			f.readHistory(e, q)
		}
	}

	for _, a := range s.answers {
		for _, msg := range a.Messages {
			// Only an older replica lists other messages too.
			isFiltered := slices.ContainsFunc(a.Queues, func(q retrying.Queue) bool { return q.History != nil })
			hasID := isFiltered || slices.Contains(f.ids, msg.ID) || slices.Contains(f.ids, msg.PublishedID)
			if hasID && isWorkQueue(e.manifest, msg.VHost, msg.Queue, msg.Group) {
				e.addSighting(sighting{msg, s.nameOf(a)})
			}
		}
	}
}

func (f *finder) readHistory(e *evidence, q instanceQueue) {
	h := q.History
	if h.Since.After(f.trace.RememberedSince) {
		f.trace.RememberedSince = h.Since.UTC()
	}
	if h.Omitted > 0 {
		f.trace.note("instance %s has more outcomes with this id. Only its latest %d are shown.", q.instance, len(h.Outcomes))
	}

	for _, outcome := range h.Outcomes {
		e.addOutcome(outcome, q.instance)
	}
}

func (f *finder) noteOlderReplica(q instanceQueue) {
	f.trace.noteGap("instance %s is too old to tell more than its waiting retries: upgrade it.", q.instance)

	switch {
	case q.NeedsToken:
		f.trace.noteGap("the result is incomplete: %v.", f.Replicas.missingToken(q.Queue))
	case q.Unlisted > 0:
		f.trace.noteGap("instance %s has not listed %s.", q.instance, MessageCount(q.Unlisted))
	}
}
