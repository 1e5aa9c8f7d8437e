package natsadmin

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-version"
	"github.com/nats-io/nats.go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/connerr"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsapi"
)

// traceTimeout bounds the wait for the trace of a message.
const traceTimeout = 2 * time.Second

// Refusals finds out why streams refuse new messages. It does not repeat a request that the user may not make, because
// the server logs each. The zero value is ready, and it is safe for concurrent use.
type Refusals struct{ cannotReadAccount, cannotTrace atomic.Bool }

// Of says why a stream refuses a message of its usual size. It returns "" if it knows of no reason.
func (r *Refusals) Of(ctx context.Context, conn *natsapi.Conn, s natsapi.Stream) (string, error) {
	count, size := int64(s.State.Msgs), int64(s.State.Bytes) //nolint:gosec // both are below 2^63
	next := max(1, size/max(1, count))
	exceeds := func(n, limit int64) bool { return limit > 0 && n > limit }
	if string(s.Config["discard"]) == `"new"` &&
		(exceeds(count+1, s.Config.Number("max_msgs")) || exceeds(size+next, s.Config.Number("max_bytes"))) {
		return fmt.Sprintf("stream %q is full; consume its messages, or raise its limit", s.Name()), nil
	}
	if !r.cannotReadAccount.Load() {
		a, err := natsapi.Read[account](ctx, conn, "INFO", nil)
		r.cannotReadAccount.Store(natsapi.IsDenied(err))
		if connerr.IsTransient(err) {
			return "", err
		}
		name, t, _ := a.tierOf(s.Settings())
		used, limit, replicas := t.Storage, t.Limits.Storage, max(1, s.Config.Number("num_replicas"))
		if string(s.Config["storage"]) == `"memory"` {
			used, limit = t.Memory, t.Limits.Memory
		}
		if name != "" { // a tier's limit applies to each replica
			limit *= replicas
		}
		if exceeds(used+max(next, min(limit/100, 4096))*replicas, limit) {
			return "the NATS account has used its storage; raise its limit, or delete messages", nil
		}
	}
	if !r.cannotReadAccount.Load() && bytes.Contains(r.trace(ctx, conn, s), []byte("insufficient resources")) {
		return "the NATS server's store is full; raise max_file_store or max_memory_store, or delete messages", nil
	}
	return "", nil
}

// trace asks a single server what it would do with a message, which it neither stores nor delivers. No other request
// shows the server's own limit outside the system account. A cluster does not check that limit for a trace.
func (r *Refusals) trace(ctx context.Context, conn *natsapi.Conn, s natsapi.Stream) []byte {
	var subjects []string
	_ = json.Unmarshal(s.Config["subjects"], &subjects) // a stream may have none
	// An older server would store the message.
	v, err := version.NewVersion(conn.ConnectedServerVersion())
	hasJetStream, _ := conn.ConnectedServerJetStream() // a leaf node may have none
	if err != nil || v.LessThan(firstWithTraces) || !hasJetStream || !IsSingleServer(conn) ||
		len(subjects) == 0 || r.cannotTrace.Load() {
		return nil
	}
	inbox, err := conn.SubscribeSync(conn.NewInbox())
	if err != nil {
		return nil
	}
	defer func() { _ = inbox.Unsubscribe() }()
	ctx, cancel := context.WithTimeout(ctx, traceTimeout)
	defer cancel()
	subject := strings.NewReplacer("*", "_", ">", "_").Replace(subjects[0])
	onDenied := func(error) { r.cannotTrace.Store(true); cancel() }
	defer conn.OnDenied(subject, onDenied)()
	defer conn.OnDenied(inbox.Subject, onDenied)()
	header := nats.Header{"Nats-Trace-Dest": {inbox.Subject}, "Nats-Trace-Only": {"true"}}
	_ = conn.PublishMsg(&nats.Msg{Subject: subject, Header: header}) // no event comes then
	if event, err := inbox.NextMsgWithContext(ctx); err == nil {
		return event.Data
	}
	return nil
}

var firstWithTraces = version.Must(version.NewVersion("2.11.0"))
