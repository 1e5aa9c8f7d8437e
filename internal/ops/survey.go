package ops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/connerr"
	"github.com/redeliver/terraform-provider-redeliver/internal/retrying"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

const (
	// replicaReaders is how many replicas are asked at a time, and listTimeout is how long each has to answer.
	replicaReaders = 32
	listTimeout    = 10 * time.Second
	// quietRounds is how many rounds in a row must find no further replica behind an address. If one does, the
	// address is a load balancer that may choose at random, and it takes quietRoundsPerReplica.
	quietRounds, quietRoundsPerReplica = 2, 6
	// maxListed bounds the memory of a command that lists all pages.
	maxListed = 500_000
	// recountInterval is the pause between two comparisons with the broker's count.
	recountInterval = 500 * time.Millisecond
	defaultCountLag = 3 * time.Second
	// idleCountLag limits the comparison if the replicas have finished no message that an old count could include.
	idleCountLag = 10 * time.Second
)

// answer is a replica's latest list.
type answer struct {
	retrying.Report
	client *retrying.Client
	// instance identifies its consumers of the topic. It is "" if it has none.
	instance string
	// waiting counts the retries that the broker must count too, and unsettled the messages that it may count.
	waiting, unsettled int
	delivered          uint64
	// subscriptions counts those that it reports for the work queues. consumers adds one for a queue without a report.
	subscriptions, consumers int
}

// survey finds a topic's replicas. It asks in rounds, because a load balancer gives each connection to another replica.
type survey struct {
	replicaReports
	manifest topology.Manifest
	// isWanted selects the queues by which replicas are told apart.
	isWanted func(retrying.Queue) bool
	seeds    []*retrying.Client
	answers  []*answer
}

// survey lists a topic's failing messages, and compares them with the broker's count unless that is nil. Its error is
// about an invalid address.
func (r Replicas) survey(
	ctx context.Context, m topology.Manifest, count func(context.Context) (HiddenCount, error), lag time.Duration,
) (*replicaReports, error) {
	s, err := r.findAll(ctx, m, func(q retrying.Queue) bool { return isWorkQueue(m, q.VHost, q.Queue, q.Group) })
	if err != nil {
		return nil, err
	}
	if count != nil && slices.ContainsFunc(s.answers, func(a *answer) bool { return a.instance != "" }) {
		if !slices.ContainsFunc(s.answers, func(a *answer) bool { return a.delivered > uint64(a.unsettled) }) {
			lag = min(lag, idleCountLag)
		}
		s.compare(ctx, count, cmp.Or(lag, defaultCountLag))
	}
	if r.listsAll {
		s.listRest(ctx)
	}

	reports := make([]*retrying.Report, len(s.answers))
	for i, a := range s.answers {
		reports[i] = &a.Report
	}
	retrying.Merge(reports...)
	for _, a := range s.answers {
		s.add(m, a.client, &a.Report)
		s.waiting, s.unsettled = s.waiting+a.waiting, s.unsettled+a.unsettled
	}
	return &s.replicaReports, nil
}

// findAll asks every replica. Its error is about an invalid address.
func (r Replicas) findAll(
	ctx context.Context, m topology.Manifest, isWanted func(retrying.Queue) bool,
) (*survey, error) {
	s := &survey{manifest: m, isWanted: isWanted}
	s.replicaReports = replicaReports{Replicas: r, byID: map[string][]*report{}}
	for _, address := range r.Addresses {
		client, err := retrying.NewClient(address)
		if err != nil {
			return nil, &InvalidError{err}
		}
		s.seeds = append(s.seeds, client)
	}

	s.askUntilQuiet(ctx)
	return s, nil
}

func (s *survey) askUntilQuiet(ctx context.Context) {
	s.ask(ctx)
	for left := quietRounds; left > 0 && len(s.unknown.causes) == 0; left-- {
		known := len(s.answers)
		if s.ask(ctx); len(s.answers) > known {
			left = quietRoundsPerReplica * len(s.answers)
		}
	}
}

// listRest adds the further pages to the answers, up to maxListed messages in all.
func (s *survey) listRest(ctx context.Context) {
	listed := 0
	for _, a := range s.answers {
		listed += len(a.Messages)
	}

	for _, a := range s.answers {
		for i := range a.Queues {
			for q := &a.Queues[i]; q.Next != "" && s.isWanted(*q) && listed < maxListed; {
				messages, err := a.client.ListNext(ctx, q)
				if err != nil {
					s.unknown.causes = append(s.unknown.causes, err)
					break
				}
				a.Messages = append(a.Messages, messages...)
				listed += len(messages)
			}
		}
	}
}

// compare finds the messages that no replica accounts for. The broker and the replicas count at different times, so a
// difference is evidence only if it lasts for longer than the broker's count can lag.
func (s *survey) compare(ctx context.Context, count func(context.Context) (HiddenCount, error), lag time.Duration) {
	lowestCount, fewestWaiting, mostUnsettled := math.MaxInt, math.MaxInt, 0
	for start, u := time.Now(), &s.unknown; len(u.causes) == 0; s.ask(ctx) {
		isLast := time.Since(start) > lag
		n, err := count(ctx)
		if isLast && n.Messages < 0 {
			err = errors.New("the broker has no statistics")
		}
		if u.IsUncounted = connerr.IsTransient(err); u.IsUncounted {
			u.causes = append(u.causes, fmt.Errorf("the broker cannot count the retries: %w", err))
			return
		} else if err != nil {
			s.notes = append(s.notes, fmt.Sprintf("not checked for retries that no instance lists: %v.", err))
			return
		}

		total := s.total()
		if n.Subscribed != nil && *n.Subscribed == total.subscriptions && total.subscriptions > 0 {
			return // every subscription belongs to a replica that has answered
		}
		fewestWaiting = min(fewestWaiting, total.waiting)
		mostUnsettled = max(mostUnsettled, total.unsettled)

		// A lower count is older than the failures. Paused replicas give no such hint, so they need the last count. So do
		// consumers that have not answered, because an old count of all can equal the present count of some.
		needsLast := s.isUnsubscribed() || n.Consumers != nil && *n.Consumers > total.consumers
		if n.Messages >= fewestWaiting && (!needsLast || isLast) {
			lowestCount = min(lowestCount, n.Messages)
		}

		if isLast && lowestCount == math.MaxInt && n.Consumers != nil && *n.Consumers != total.consumers {
			u.IsUncounted = true
			u.causes = append(u.causes, errStaleCount)
		}
		if isLast && lowestCount < math.MaxInt {
			u.Unaccounted, u.isPaused = max(0, lowestCount-mostUnsettled), s.isUnsubscribed()
		}
		if lowestCount <= mostUnsettled || isLast || sleep.For(ctx, recountInterval) != nil {
			return
		}
	}
}

// isUnsubscribed reports whether the manifest or an operator has paused every replica.
func (s *survey) isUnsubscribed() bool {
	if s.manifest.Paused {
		return true
	}

	isByOperator := func(p retrying.Pause) bool { return p.By == retrying.ByOperator }
	isSubscribed := func(q retrying.Queue) bool { return s.isWanted(q) && !slices.ContainsFunc(q.Pauses, isByOperator) }
	return !slices.ContainsFunc(s.answers, func(a *answer) bool { return slices.ContainsFunc(a.Queues, isSubscribed) })
}

var errStaleCount = errors.New("the broker's statistics are older than the retries, so an instance may be missing: " +
	"run again")

// total adds up the counts of all answers.
func (s *survey) total() (total answer) {
	for _, a := range s.answers {
		total.waiting += a.waiting
		total.unsettled += a.unsettled
		total.subscriptions += a.subscriptions
		total.consumers += a.consumers
	}
	return total
}

// ask asks every address once, on a new connection.
func (s *survey) ask(ctx context.Context) {
	var answers []*answer
	for _, seed := range s.seeds {
		for _, client := range seed.Resolve(ctx, net.DefaultResolver.LookupIP) {
			client.Token = s.Token
			client.Query = s.query
			answers = append(answers, &answer{client: client})
		}
	}
	errs := make([]error, len(answers))
	var group errgroup.Group
	group.SetLimit(replicaReaders)
	for i, a := range answers {
		group.Go(func() error {
			ctx, cancel := context.WithTimeout(ctx, listTimeout)
			defer cancel()
			if a.Report, errs[i] = a.client.List(ctx); errors.Is(errs[i], retrying.ErrWrongToken) && s.Token == nil {
				errs[i] = fmt.Errorf("instance %s: %w", a.client, errNoToken)
			}
			return nil
		})
	}
	_ = group.Wait() // errs has the errors
	for i, a := range answers {
		if u := &s.unknown; errs[i] != nil {
			u.Unanswered, u.causes = append(u.Unanswered, a.client.String()), append(u.causes, errs[i])
		} else {
			s.keep(a)
		}
	}
}

// keep adds an answer, in place of the same replica's earlier answer.
func (s *survey) keep(a *answer) {
	for _, q := range a.Queues {
		if s.isWanted(q) {
			a.instance += q.Instance
			a.unsettled, a.delivered = a.unsettled+q.Unsettled, a.delivered+q.Delivered
			a.waiting += q.Withheld
			a.subscriptions += *cmp.Or(q.Subscriptions, new(0))
			a.consumers += *cmp.Or(q.Subscriptions, new(1))
		}
	}
	for _, msg := range a.Messages {
		if isWorkQueue(s.manifest, msg.VHost, msg.Queue, msg.Group) && msg.Place != retrying.InHoldQueue {
			a.waiting++
		}
	}
	i := slices.IndexFunc(s.answers, func(b *answer) bool {
		return cmp.Or(a.instance, a.client.String()) == cmp.Or(b.instance, b.client.String())
	})
	if i < 0 {
		s.answers = append(s.answers, a)
		return
	}
	// The broker also counts the deliveries and acks in transit, which are fewer than those between two rounds.
	a.unsettled += int(a.delivered - min(a.delivered, s.answers[i].delivered)) //nolint:gosec // a few seconds' worth
	s.answers[i].client.Close()
	s.answers[i] = a
}

// isWorkQueue reports whether a replica's queue belongs to the topic.
func isWorkQueue(m topology.Manifest, vhost, queue, group string) bool {
	if group != m.WorkQueue.Reader() {
		return false
	}

	hasName := func(q topology.ManifestQueue) bool { return q.Name == queue }
	return vhost == m.VHost && slices.ContainsFunc(m.WorkQueues(), hasName)
}
