package api

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	redistopology "github.com/redeliver/terraform-provider-redeliver/internal/topology/redis"
)

// The types of keys that matter here.
const (
	TypeNone   = "none"
	TypeStream = "stream"
)

// Key is a live key.
type Key struct {
	Name, Type string
	// Expiry is the time until Redis deletes the key; 0 is never.
	Expiry time.Duration
	// Length and Groups are those of a stream. The length includes acked entries. A group's Lag is -1 if it is unknown.
	Length int64
	Groups []redis.XInfoGroup
}

// Group returns a consumer group of the stream.
func (k Key) Group(name string) (group redis.XInfoGroup, found bool) {
	if at := slices.IndexFunc(k.Groups, func(g redis.XInfoGroup) bool { return g.Name == name }); at >= 0 {
		return k.Groups[at], true
	}
	return group, false
}

// Inspect reads a key. A missing one has [TypeNone].
func (c *Conn) Inspect(ctx context.Context, name string) (Key, error) {
	pipe := c.Pipeline()
	kind, ttl, length, groups := pipe.Type(ctx, name), pipe.PTTL(ctx, name), pipe.XLen(ctx, name), pipe.XInfoGroups(ctx, name)
	if _, err := pipe.Exec(ctx); err != nil && (kind.Val() == "" || kind.Val() == TypeStream) {
		return Key{}, fmt.Errorf("reading key %q: %w", name, err)
	}
	return Key{Name: name, Type: kind.Val(), Expiry: max(0, ttl.Val()), Length: length.Val(), Groups: groups.Val()}, nil
}

// ServerSettings reads the settings of each master, by address. A server that forbids CONFIG has none.
func (c *Conn) ServerSettings(ctx context.Context) (map[string]redistopology.ServerSettings, error) {
	var mu sync.Mutex
	all := map[string]redistopology.ServerSettings{}
	err := c.EachMaster(ctx, func(ctx context.Context, node redis.UniversalClient, address string) error {
		get := redis.NewMapStringStringCmd(ctx, "config", "get", redistopology.AppendOnly, redistopology.EvictionPolicy, redistopology.MaxMemory)
		if err := node.Process(ctx, get); err != nil && !redis.HasErrorPrefix(err, "") {
			return fmt.Errorf("reading the settings of Redis at %s: %w", address, err)
		}
		mu.Lock()
		defer mu.Unlock()
		all[address] = get.Val()
		return nil
	})
	return all, err
}
