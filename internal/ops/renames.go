package ops

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Renamed is a [Topic] on a broker where the provider records renames. No manifest lists them.
type Renamed interface {
	// FormerQueues lists the predecessors of one of the topic's queues. It lists none if the user may not read the record.
	FormerQueues(ctx context.Context, q topology.ManifestQueue) ([]FormerQueue, error)
}

// FormerQueue is a queue from before a rename.
type FormerQueue struct {
	Name     string
	Messages int64
	// Err says why the messages could not be counted. Forget is then the command that removes the queue's record.
	Err    error
	Forget string
}

func formerQueues(ctx context.Context, topic Topic, q topology.ManifestQueue) ([]FormerQueue, error) {
	if discovered, ok := topic.(discoveredTopic); ok {
		topic = discovered.Topic
	}
	if renamed, ok := topic.(Renamed); ok {
		return renamed.FormerQueues(ctx, q)
	}
	return nil, nil
}

// leftover is a place with failed messages from before a rename, which a replay of all topics does not reach.
// replay, if set, is the command that replays all of them.
type leftover struct{ queue, note, replay string }

// withCommands ends each note with its command. The command has no filter and no limit, so it is only a dry run unless
// the user has asked to replay all messages (O8).
func withCommands(leftovers []leftover, replaysAll bool) []leftover {
	for i, l := range leftovers {
		switch {
		case l.replay == "":
		case replaysAll:
			leftovers[i].note += " run: " + l.replay
		default:
			leftovers[i].note += " add your filters to this dry run: " + l.replay + " --dry-run"
		}
	}
	return leftovers
}

// retiredLeftovers finds the messages in the predecessors of a set's queue.
func (s *TopicSet) retiredLeftovers(ctx context.Context, q *setQueue, reader Topic) ([]leftover, error) {
	queues, err := formerQueues(ctx, reader, q.ManifestQueue)
	byName := q.topics[0]
	byName.FileArgs = "" // the manifest does not have the old queue

	var found []leftover
	for _, old := range queues {
		switch {
		case s.Has(q.place, old.Name):
		case old.Err != nil:
			found = append(found, leftover{
				queue: old.Name,
				note: fmt.Sprintf("queue %q may have messages from before a rename, and could not be read: %v. "+
					"If it was deleted, run: %s", old.Name, old.Err, old.Forget),
			})
		case old.Messages > 0:
			found = append(found, leftover{
				queue:  old.Name,
				note:   fmt.Sprintf("queue %q has %s from before a rename. For those,", old.Name, MessageCount(old.Messages)),
				replay: fmt.Sprintf("redeliver %s replay %s", s.commandName(), selectorOf(byName, old.Name)),
			})
		}
	}
	return found, err
}

// renamedLeftovers finds the skipped messages that failed in a set's topic under its former name. The parameter skipped
// counts the messages of other topics by the queue that they failed in.
func (s *TopicSet) renamedLeftovers(ctx context.Context, q *setQueue, skipped map[string]int) ([]leftover, error) {
	if len(skipped) == 0 || q.reader.Discovery != nil { // a discovery has every topic that still exists
		return nil, nil
	}

	successors := map[string]topology.Manifest{}
	for _, m := range q.topics {
		topic, err := s.open(ctx, m)
		if err != nil {
			return nil, err
		}
		queues, err := formerQueues(ctx, topic, m.WorkQueue)
		if err != nil {
			return nil, err
		}
		for _, old := range queues {
			successors[old.Name] = m
		}
	}

	var found []leftover
	for _, origin := range slices.Sorted(maps.Keys(skipped)) {
		if m, isRenamed := successors[origin]; isRenamed {
			found = append(found, leftover{
				queue: q.Name,
				note: fmt.Sprintf("%s failed in %q before its rename to %q. Unless another topic has taken that name,",
					MessageCount(skipped[origin]), origin, m.WorkQueue.Name),
				replay: fmt.Sprintf("redeliver %s replay %s --other-topics --to %s --where %s", s.commandName(),
					selectorOf(m, q.Name), ShellQuote(m.WorkQueue.Name), ShellQuote(InQueues(origin))),
			})
		}
	}
	return found, nil
}

func (s *TopicSet) commandName() string {
	if s.role == topology.RoleParked {
		return "parked"
	}
	return "dlq"
}
