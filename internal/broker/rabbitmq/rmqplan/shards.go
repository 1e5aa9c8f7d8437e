package rmqplan

import (
	"fmt"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// ShardChange is the change of a topic that may have shards.
type ShardChange struct {
	Change     Change
	WasSharded bool
	// Usage says how an old shard is in use, or is "".
	Usage string
	// Exchange spreads keys over the old shards. Inbound has the live bindings to it, and Own has the topic's.
	Exchange     string
	Inbound, Own []rmqtopology.Binding
}

// NeedsCheck reports whether the set of shards changes, and a loss is not accepted. It needs no facts of the broker.
func (s ShardChange) NeedsCheck() bool {
	c := s.Change
	return s.WasSharded && !c.Options.Discard && !slices.Equal(QueueNames(c.Before.Queues), QueueNames(c.After.Queues))
}

// Refuse refuses to change the set of shards while the topic is in use, or while other bindings route to the old set.
// A plan and an apply both call it.
func (s ShardChange) Refuse() error {
	switch foreign := SubtractBindings(s.Inbound, s.Own); {
	case !s.NeedsCheck():
	case s.Usage != "":
		return fmt.Errorf("in vhost %q %s. Keys would move to other shards and lose their order. "+
			"Stop the topic's publishers and consumers, and drain it first", s.Change.VHost, s.Usage)
	case len(foreign) > 0 && slices.Contains(s.Change.OldExchanges(), s.Exchange):
		return fmt.Errorf("in vhost %q the topic would stop using exchange %q, which would then drop the messages of "+
			"these bindings:\n%s\nRemove them first", s.Change.VHost, s.Exchange, ListBindings(foreign))
	}
	return nil
}
