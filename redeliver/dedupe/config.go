package dedupe

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer/dependency"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// The defaults of [Config].
const (
	DefaultLease    = 10 * time.Second
	DefaultRemember = 24 * time.Hour
)

// Config configures a duplicate guard.
type Config struct {
	// Store records which messages are being handled (claims) and which have succeeded.
	//
	// Required.
	Store Store

	// Group names the consumers that share their work, such as "billing". Each group handles a message once per topic.
	// Use another name for each service, consumer group, vhost and environment that shares the store.
	//
	// Required.
	Group string

	// Key identifies a message within its topic. If it returns "", the handler is called without a guard.
	//
	// Defaults to the message's id and a hash of its original routing key, type and body, so that a reused id does not
	// drop another message. Headers do not count. A message without an id is not guarded. Amazon SQS gives each send a
	// new id, so the id in redeliver.MessageIDHeader comes first there. Set Key to catch other producers' resends.
	Key func(msg *redeliver.Message) string

	// Lease is how long a claim lasts without renewal, and so how long a message waits after its process has crashed.
	// It does not limit the handler's time, because the claim is renewed while the handler runs.
	//
	// Defaults to DefaultLease. The minimum is one second.
	Lease time.Duration

	// Remember is how long a success is remembered. Make it longer than the longest retry delay and backlog.
	//
	// Defaults to DefaultRemember. The minimum is one second.
	Remember time.Duration

	// Logger receives the store's errors, and skipped duplicates at the debug level.
	//
	// Defaults to slog.Default().
	Logger *slog.Logger
}

// New returns a duplicate guard, for redeliver.Chain. It does not contact the store.
func New(cfg Config) (redeliver.Middleware, error) {
	cfg.Lease, cfg.Remember = cmp.Or(cfg.Lease, DefaultLease), cmp.Or(cfg.Remember, DefaultRemember)
	cfg.Logger = cmp.Or(cfg.Logger, slog.Default())
	if err := cfg.validate(); err != nil {
		return nil, fmt.Errorf("duplicate guard: %w", err)
	}
	if cfg.Key == nil {
		return cfg.guardByID, nil
	}
	return func(next redeliver.Handler) redeliver.Handler { return &guard{cfg: cfg, next: next} }, nil
}

// guardByID is the default guard. If the broker gives each send a new id, the publisher's id identifies the message.
func (cfg *Config) guardByID(next redeliver.Handler) redeliver.Handler {
	byID := &guard{cfg: *cfg, next: next}
	byID.cfg.Key = func(msg *redeliver.Message) string { return idAndContent(msg.ID, msg) }

	byPublishedID := &guard{cfg: *cfg, next: next}
	byPublishedID.cfg.Key = func(msg *redeliver.Message) string {
		published, _ := msg.Headers[redeliver.MessageIDHeader].(string)
		return idAndContent(cmp.Or(published, msg.ID), msg)
	}

	return redeliver.HandlerFunc(func(ctx context.Context, msg *redeliver.Message) redeliver.Outcome {
		if dependency.HasAssignedIDs(ctx) {
			return byPublishedID.Handle(ctx, msg)
		}
		return byID.Handle(ctx, msg)
	})
}

func (cfg *Config) validate() error {
	switch {
	case cfg.Store == nil:
		return errors.New("Config.Store is nil; use redisstore.New, or a MemoryStore in tests")
	case cfg.Group == "":
		return errors.New("Config.Group is empty; name the consumers that share their work, such as \"billing\"")
	case cfg.Lease < time.Second:
		return fmt.Errorf("Config.Lease is %s; use at least 1s, or 0 for %s", cfg.Lease, DefaultLease)
	case cfg.Remember < time.Second:
		return fmt.Errorf("Config.Remember is %s; use at least 1s, or 0 for %s", cfg.Remember, DefaultRemember)
	default:
		return nil
	}
}

// storeKey returns "GROUP:TOPIC:KEY", or "" for a message without a key. Escaping keeps the three parts apart.
func (cfg *Config) storeKey(msg *redeliver.Message) string {
	key := cfg.Key(msg)
	if key == "" {
		return ""
	}
	return url.QueryEscape(cfg.Group) + ":" + url.QueryEscape(msg.Topic) + ":" + key
}

func idAndContent(id string, msg *redeliver.Message) string {
	if id == "" {
		return ""
	}
	hash := sha256.New()
	fmt.Fprintf(hash, "%q%q", msg.OriginalRoutingKey, msg.Type)
	hash.Write(msg.Body)
	return fmt.Sprintf("%s:%x", id, hash.Sum(nil)[:16])
}
