package redisops

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/redis/go-redis/v9"
	"golang.org/x/sync/errgroup"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology/redisdiscover"
)

// maxConcurrentReads is how many streams are read at a time, and scanCount how many keys the server checks for one
// request.
const (
	maxConcurrentReads = 16
	scanCount          = 1000
)

// Database holds the streams of a database or cluster that the user may read.
type Database struct {
	redisdiscover.Database
	// Unreadable has the streams that the user may not read.
	Unreadable []ops.UnreadableStream
	// Location describes the server for display.
	Location string
	Cluster  bool
}

// Read reads the streams and their groups.
func (b *Broker) Read(ctx context.Context) (Database, error) {
	conn, err := b.connect(ctx)
	if err != nil {
		return Database{}, err
	}
	keys, err := b.keys(ctx, conn)
	if err != nil {
		return Database{}, err
	}
	streams, types, errs := make(redisdiscover.Database, len(keys)), make([]string, len(keys)), make([]error, len(keys))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(maxConcurrentReads)
	for i, key := range keys {
		group.Go(func() error {
			streams[i], types[i], errs[i] = redisadmin.Read(ctx, conn, key)
			if redisapi.IsDenied(errs[i]) || redisapi.IsGone(errs[i]) {
				return nil
			}
			return errs[i]
		})
	}
	if err := group.Wait(); err != nil {
		return Database{}, err
	}
	d := Database{Location: "the Redis database at " + conn.Address, Cluster: conn.Cluster}
	for i, s := range streams {
		if redisapi.IsDenied(errs[i]) {
			d.Unreadable = append(d.Unreadable, ops.UnreadableStream{Stream: s.Name, Reason: errs[i].Error()})
		} else if errs[i] == nil && types[i] == redisapi.TypeStream {
			d.Database = append(d.Database, s)
		}
	}
	return d, nil
}

var withoutBraces = strings.NewReplacer("{", "", "}", "").Replace

// keys lists the streams of every master, sorted.
func (b *Broker) keys(ctx context.Context, conn *redisapi.Conn) (keys []string, err error) {
	var mu sync.Mutex
	err = conn.EachMaster(ctx, func(ctx context.Context, node redis.UniversalClient, _ string) error {
		scan := node.ScanType(ctx, 0, "", scanCount, redisapi.TypeStream).Iterator()
		for key := range scan.Vals(ctx) {
			if strings.HasPrefix(withoutBraces(key), withoutBraces(b.access.Prefix)) {
				mu.Lock()
				keys = append(keys, key)
				mu.Unlock()
			}
		}
		return scan.Err()
	})
	if redisapi.IsDenied(err) {
		err = fmt.Errorf("%w; allow +scan and %%R~*, or pass a manifest to a command that takes one", err)
	}
	if err != nil {
		return nil, fmt.Errorf("listing the streams: %w", err)
	}
	slices.Sort(keys)
	return slices.Compact(keys), nil // SCAN can return a key twice
}

// Discover reads the topics of the database.
func (b *Broker) Discover(ctx context.Context, _ string) (ops.Discovered, error) {
	d, err := b.Read(ctx)
	return ops.Discovered{Manifests: d.Manifests(), Unreadable: d.Unreadable, Location: d.Location}, err
}

// AuditScope audits the servers, and the streams that discovery covers.
func (b *Broker) AuditScope(ctx context.Context, _ string) (ops.Audit, error) {
	d, err := b.Read(ctx)
	if err != nil {
		return ops.Audit{}, err
	}
	conn, err := b.connect(ctx)
	if err != nil {
		return ops.Audit{}, err
	}
	findings, uncheckedServers, err := redisadmin.AuditServers(ctx, conn)
	var notes []string
	if len(uncheckedServers) > 0 {
		notes = []string{
			fmt.Sprintf("Eviction and persistence are not checked, because Redis at %s refuses CONFIG GET and INFO.",
				strings.Join(uncheckedServers, ", ")),
		}
	}
	for _, s := range d.Database {
		for _, g := range s.Groups {
			if note := redistopology.StaleCountersNote(s, g); note != "" {
				notes = append(notes, note)
			}
		}
	}
	return ops.NewAudit(len(d.Database), append(findings, d.Audit()...), notes, ops.UnreadableNotes(d.Unreadable)), err
}
