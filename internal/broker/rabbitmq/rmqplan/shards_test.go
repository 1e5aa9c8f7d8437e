package rmqplan

import (
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

func TestShardChange(t *testing.T) {
	t.Parallel()
	before := rmqtopology.Objects{
		Queues: []rmqtopology.Queue{{Name: "t-0"}}, Exchanges: []rmqtopology.Exchange{{Name: "hash"}},
	}
	inbound := []rmqtopology.Binding{{Source: "e", Destination: "hash"}}
	check := func(usage string, inbound []rmqtopology.Binding, edit func(*ShardChange)) Findings {
		s := ShardChange{WasSharded: true, Usage: usage, Exchange: "hash", Inbound: inbound}
		s.Change.Before = before
		edit(&s)
		err := s.Refuse()
		return Finding{Refuses: true, Cause: err}.when(err != nil)
	}
	rules{
		`Error|busy. Keys would move`: {
			check("busy", nil, func(*ShardChange) {}),
			check("", nil, func(*ShardChange) {}),
			check("busy", nil, func(s *ShardChange) { s.WasSharded = false }),
			check("busy", nil, func(s *ShardChange) { s.Change.After = before }),
			check("busy", nil, func(s *ShardChange) { s.Change.Options.Discard = true }),
		},
		`Error|stop using exchange "hash"|exchange "e"`: {
			check("", inbound, func(*ShardChange) {}),
			check("", inbound, func(s *ShardChange) { s.Own = inbound }),
			check("", inbound, func(s *ShardChange) { s.Change.After.Exchanges = before.Exchanges }),
			check("", inbound, func(s *ShardChange) { s.Change.Options.Discard = true }),
		},
	}.check(t)
}
