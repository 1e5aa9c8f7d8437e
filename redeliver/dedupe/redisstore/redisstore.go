// Package redisstore keeps the claims and successes of a duplicate guard in Redis or Valkey. A claim is an expiring
// lock on a message that is being handled.
//
// Every key starts with "redeliver:dedupe:" and expires. The Redis user needs these ACL rules:
//
//	~redeliver:dedupe:* +eval +evalsha +get +set +del
//
// Eviction, a failover or a restart without persistence can remove a key. The handler may then run twice, but no
// message is lost.
package redisstore

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redeliver/terraform-provider-redeliver/redeliver/dedupe"
)

// A key's value is doneValue, or ownerPrefix followed by the owner.
const keyPrefix, doneValue, ownerPrefix = "redeliver:dedupe:", "done", "claimed by "

var (
	// claimScript sets the key unless it has another value, and returns the resulting value.
	claimScript = redis.NewScript(`
local value = redis.call('GET', KEYS[1])
if value and value ~= ARGV[1] then return value end
redis.call('SET', KEYS[1], ARGV[1], 'PX', ARGV[2])
return ARGV[1]`)
	releaseScript = redis.NewScript(`
if redis.call('GET', KEYS[1]) == ARGV[1] then redis.call('DEL', KEYS[1]) end
return 0`)
)

// Store is a dedupe.Store on Redis.
type Store struct {
	client redis.UniversalClient
}

var _ dedupe.Store = (*Store)(nil)

// New returns a store that uses client, and never closes it. The client's own timeouts bound each request, unless its
// option ContextTimeoutEnabled is set.
func New(client redis.UniversalClient) (*Store, error) {
	switch client {
	case nil, (*redis.Client)(nil), (*redis.ClusterClient)(nil), (*redis.Ring)(nil):
		return nil, errors.New("duplicate guard: the Redis client is nil; pass one from redis.NewClient")
	default:
		return &Store{client: client}, nil
	}
}

// Claim implements dedupe.Store.
func (s *Store) Claim(ctx context.Context, key, owner string, lease time.Duration) (dedupe.State, error) {
	value, err := claimScript.Run(ctx, s.client, []string{keyPrefix + key}, ownerPrefix+owner, lease.Milliseconds()).Text()
	switch {
	case err != nil:
		return dedupe.Busy, fmt.Errorf("claiming a key in Redis: %w", err)
	case value == ownerPrefix+owner:
		return dedupe.Claimed, nil
	case value == doneValue:
		return dedupe.Done, nil
	default:
		return dedupe.Busy, nil
	}
}

// Complete implements dedupe.Store.
func (s *Store) Complete(ctx context.Context, key string, remember time.Duration) error {
	if err := s.client.Set(ctx, keyPrefix+key, doneValue, remember).Err(); err != nil {
		return fmt.Errorf("completing a key in Redis: %w", err)
	}
	return nil
}

// Release implements dedupe.Store.
func (s *Store) Release(ctx context.Context, key, owner string) error {
	if err := releaseScript.Run(ctx, s.client, []string{keyPrefix + key}, ownerPrefix+owner).Err(); err != nil {
		return fmt.Errorf("releasing a key in Redis: %w", err)
	}
	return nil
}
