package redisapi

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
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
	// Length and Groups are set only for a stream. The length includes acked entries. A group's Lag is -1 if it is
	// unknown.
	Length int64
	Groups []redis.XInfoGroup
	// LastID is the highest id that the stream ever had. Only [Conn.InspectStream] reads it.
	LastID string
}

// Skips reports whether a group's position is so far beyond the stream's end that it would skip a new entry.
func (k Key) Skips(g redis.XInfoGroup) bool {
	// A new entry's id is the server's time. Add a minute, because the server's clock may be ahead.
	futureID := strconv.FormatInt(time.Now().Add(time.Minute).UnixMilli(), 10) + "-0"
	return CompareIDs(g.LastDeliveredID, k.LastID) > 0 && CompareIDs(g.LastDeliveredID, futureID) > 0
}

// CompareIDs orders two entry ids as the server writes them.
func CompareIDs(a, b string) int {
	aTime, aSeq, _ := strings.Cut(a, "-")
	bTime, bSeq, _ := strings.Cut(b, "-")
	return cmp.Or(len(aTime)-len(bTime), strings.Compare(aTime, bTime), len(aSeq)-len(bSeq), strings.Compare(aSeq, bSeq))
}

// EntryOf reads an entry in a reply. fields are its names and values, alternating.
func EntryOf(reply any) (id string, fields []string) {
	if pair, _ := reply.([]any); len(pair) == 2 {
		id, _ = pair[0].(string)
		values, _ := pair[1].([]any)
		fields = make([]string, len(values))
		for i, value := range values {
			fields[i], _ = value.(string)
		}
	}
	return id, fields
}

// Group returns a consumer group of the stream.
func (k Key) Group(name string) (group redis.XInfoGroup, found bool) {
	if i := slices.IndexFunc(k.Groups, func(g redis.XInfoGroup) bool { return g.Name == name }); i >= 0 {
		return k.Groups[i], true
	}
	return group, false
}

// Inspect reads a key. A missing key has [TypeNone].
func (c *Conn) Inspect(ctx context.Context, name string) (Key, error) {
	pipe := c.Pipeline()
	kind, ttl, length, groups := pipe.Type(ctx, name), pipe.PTTL(ctx, name), pipe.XLen(ctx, name), pipe.XInfoGroups(ctx, name)
	if _, err := pipe.Exec(ctx); err != nil && (kind.Val() == "" || kind.Val() == TypeStream) {
		return Key{}, fmt.Errorf("reading key %q: %w", name, err)
	}
	return Key{Name: name, Type: kind.Val(), Expiry: max(0, ttl.Val()), Length: length.Val(), Groups: groups.Val()}, nil
}

// MissingStreamError is the error for a stream that is missing.
func MissingStreamError(name string) error {
	return fmt.Errorf("stream %q does not exist: check the name and the database, or run terraform apply", name)
}

// IsGone reports whether a stream was deleted while it was read.
func IsGone(err error) bool { return redis.HasErrorPrefix(err, "no such key") }

// InspectStream reads a key with its last id, and refuses a key that is not a stream.
func (c *Conn) InspectStream(ctx context.Context, name string) (Key, error) {
	key, err := c.Inspect(ctx, name)
	switch {
	case err != nil:
		return key, err
	case key.Type == TypeNone:
		return key, MissingStreamError(name)
	case key.Type != TypeStream:
		return key, fmt.Errorf("key %q is a %s, not a stream: check the name", name, key.Type)
	}
	info, err := c.XInfoStream(ctx, name).Result()
	if err != nil {
		return key, fmt.Errorf("reading stream %q: %w", name, err)
	}
	key.Length, key.LastID = info.Length, info.LastGeneratedID
	return key, nil
}

// NamedAt returns a time since which each of the groups has had its name. It omits a group that lacks the record of
// [redistopology.NamedAtPrefix], but gives the zero time to a group that needs none.
func (c *Conn) NamedAt(ctx context.Context, stream string, groups ...string) (map[string]time.Time, error) {
	pipe := c.Pipeline()
	lists := make([]*redis.XInfoConsumersCmd, len(groups))
	for i, group := range groups {
		lists[i] = pipe.XInfoConsumers(ctx, stream, group)
	}
	if _, err := pipe.Exec(ctx); err != nil {
		return nil, err
	}

	namedAt := make(map[string]time.Time, len(groups))
	for i, group := range groups {
		if !redistopology.NeedsNamedAt(group) {
			namedAt[group] = time.Time{}
		}
		for _, consumer := range lists[i].Val() {
			digits, isRecord := strings.CutPrefix(consumer.Name, redistopology.NamedAtPrefix)
			if microseconds, err := strconv.ParseInt(digits, 10, 64); isRecord && err == nil {
				namedAt[group] = time.UnixMicro(microseconds).UTC()
			}
		}
	}
	return namedAt, nil
}

// ServerSettings reads the settings of each master, by address. A server that forbids CONFIG and INFO has none.
func (c *Conn) ServerSettings(ctx context.Context) (map[string]redistopology.ServerSettings, error) {
	var mu sync.Mutex
	all := map[string]redistopology.ServerSettings{}
	err := c.EachMaster(ctx, func(ctx context.Context, node redis.UniversalClient, address string) error {
		configCmd := redis.NewMapStringStringCmd(ctx, "config", "get",
			redistopology.AppendOnly, redistopology.EvictionPolicy, redistopology.MaxMemory)
		err := node.Process(ctx, configCmd)
		settings := configCmd.Val()
		// Fall back on INFO, because managed services refuse CONFIG or hide settings.
		if settings[redistopology.EvictionPolicy] == "" {
			var info string
			info, err = node.Info(ctx).Result()
			settings = withInfo(settings, info)
		}
		// Ignore any error reply from the server, which the empty prefix matches.
		if err != nil && !redis.HasErrorPrefix(err, "") {
			return fmt.Errorf("reading the settings of Redis at %s: %w", address, err)
		}
		mu.Lock()
		defer mu.Unlock()
		all[address] = settings
		return nil
	})
	return all, err
}

// withInfo adds the settings that a reply to INFO shows.
func withInfo(settings map[string]string, info string) map[string]string {
	all := map[string]string{}
	for line := range strings.Lines(info) {
		switch name, value, _ := strings.Cut(strings.TrimSpace(line), ":"); name {
		case "maxmemory":
			all[redistopology.MaxMemory] = value
		case "maxmemory_policy":
			all[redistopology.EvictionPolicy] = value
		case "aof_enabled":
			all[redistopology.AppendOnly] = map[string]string{"0": "no", "1": "yes"}[value]
		}
	}
	maps.Copy(all, settings)
	return all
}
