package natsapi

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// electingCluster is a cluster that gets a leader after a time.
type electingCluster struct {
	leaderAfter time.Duration
	// before and after are its answers without and with a leader. It never answers with "".
	before, after string

	requests atomic.Int32
}

func (e *electingCluster) connect() *Conn {
	start := time.Now()
	request := func(ctx context.Context, _ *nats.Msg) (*nats.Msg, error) {
		e.requests.Add(1)
		answer := e.after
		if time.Since(start) < e.leaderAfter {
			answer = e.before
		}

		if answer == "" {
			<-ctx.Done()
			return nil, ctx.Err()
		}
		return &nats.Msg{Data: []byte(answer)}, nil
	}
	return &Conn{Domain: "hub", request: request, watchers: map[*denialWatcher]struct{}{}}
}

func TestReadsOutlastAnElection(t *testing.T) {
	t.Parallel()
	readStream := func(ctx context.Context, c *Conn) error {
		_, err := c.Stream(ctx, "orders")
		return err
	}
	readConsumer := func(ctx context.Context, c *Conn) error {
		_, err := c.Consumer(ctx, "orders", "billing")
		return err
	}
	listStreams := func(ctx context.Context, c *Conn) error {
		_, err := c.Streams(ctx)
		return err
	}

	tests := []struct {
		name         string
		read         func(context.Context, *Conn) error
		cluster      *electingCluster
		wantErr      error
		wantTime     time.Duration
		wantRequests int32
	}{
		{
			name: "a stream with a leader", read: readStream,
			cluster:      &electingCluster{after: `{}`},
			wantRequests: 1,
		},
		{
			name: "a missing stream", read: readStream,
			cluster: &electingCluster{after: `{"error":{"code":404,"err_code":10059}}`},
			wantErr: jetstream.ErrStreamNotFound, wantRequests: 1,
		},
		{
			name: "a stream whose leader has crashed", read: readStream,
			cluster:  &electingCluster{leaderAfter: 8 * time.Second, after: `{}`},
			wantTime: 9 * time.Second, wantRequests: 4,
		},
		{
			name: "a consumer whose leader has crashed", read: readConsumer,
			cluster:  &electingCluster{leaderAfter: 5 * time.Second, after: `{}`},
			wantTime: 6 * time.Second, wantRequests: 3,
		},
		{
			name: "a list that lacks a stream at first", read: listStreams,
			cluster:  &electingCluster{leaderAfter: time.Millisecond, before: `{"missing":["orders"]}`, after: `{}`},
			wantTime: 250 * time.Millisecond, wantRequests: 2,
		},
		{
			name: "a cluster that stays silent", read: readStream,
			cluster: &electingCluster{leaderAfter: time.Hour},
			wantErr: nats.ErrTimeout, wantTime: RequestTimeout, wantRequests: maxReads,
		},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				start := time.Now()
				err := tt.read(t.Context(), tt.cluster.connect())

				if !errors.Is(err, tt.wantErr) {
					t.Errorf("the error is %v, want %v", err, tt.wantErr)
				}
				if took := time.Since(start); took != tt.wantTime {
					t.Errorf("the read took %v, want %v", took, tt.wantTime)
				}
				if requests := tt.cluster.requests.Load(); requests != tt.wantRequests {
					t.Errorf("the cluster got %d requests, want %d", requests, tt.wantRequests)
				}
			})
		})
	}
}

func TestListThatAlwaysLacksAStreamFails(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		cluster := &electingCluster{after: `{"missing":["orders"]}`}

		streams, err := cluster.connect().Streams(t.Context())
		if !IsUnavailable(err) {
			t.Errorf("got %v and the error %v, want an error about the leader", streams, err)
		}
	})
}
