package natsprovider

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/lifecycle"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/sleep"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// ownerOf returns the random text by which a resource recognises the objects that it created, and sets one if needed.
func ownerOf(ctx context.Context, private tfutil.PrivateState) (owner string) {
	const key = "owner"
	if text, _ := private.GetKey(ctx, key); json.Unmarshal(text, &owner) != nil {
		owner = rand.Text()
		private.SetKey(ctx, key, []byte(strconv.Quote(owner)))
	}
	return owner
}

// Refresh mirrors the server's settings. A resource that lost its consumer stays, with no consumer settings.
func (rt *runtime) Refresh(
	ctx context.Context, conn *natsapi.Conn, state model, private tfutil.PrivateState, diags *diag.Diagnostics,
) (err error) {
	owner := ownerOf(ctx, private)
	m, q := state.shared(), state.wanted(ctx, &diag.Diagnostics{})
	var stream natsapi.Stream
	if q.Existing {
		stream, err = conn.Stream(ctx, q.Stream)
	} else {
		stream, err = natsadmin.FindStream(ctx, conn, q.Stream, owner)
	}
	switch {
	case natsapi.IsMissing(err) && q.Existing:
		// Without the resource, the plan would refuse to create it, and a destroy starts with such a plan.
		diags.AddWarning(fmt.Sprintf("Stream %q does not exist", q.Stream),
			fmt.Sprintf("Topic %q receives no messages. "+
				"Create the stream and apply again, or remove the topic.", q.topic))
		return nil
	case natsapi.IsMissing(err):
		return lifecycle.ErrGone
	case err != nil:
		return err
	case !q.Existing:
		m.Stream, m.StreamSettings = types.StringValue(stream.Name()), tfutil.StringMap(stream.Settings())
	}
	settings := topology.JetStreamSettings{}
	consumer, err := natsadmin.FindConsumer(ctx, conn, stream.Name(), q.Consumer, owner)
	if err == nil {
		m.Consumer = types.StringValue(consumer.Name)
		settings, err = conn.Observe(ctx, stream, consumer, q.ConsumerSettings)
	}
	if err != nil && !natsapi.IsMissing(err) {
		return err
	}
	m.ConsumerSettings = tfutil.StringMap(settings)
	rt.See(ownedKey(*m.stored(ctx)))
	return nil
}

// Write implements [lifecycle.Driver]. The state records a partial create.
func (rt *runtime) Write(ctx context.Context, conn *natsapi.Conn, e edit, diags *diag.Diagnostics) (bool, error) {
	c := rt.changeOf(ctx, e)
	if !e.Destroys {
		if owner := ownerOf(ctx, e.Private); e.Exists {
			c.Owner = owner
		}
	}
	err := lifecycle.AwaitFailureQueues(ctx, c.wanted.failureQueues, func(name string) error {
		return checkFailureQueue(ctx, conn, c.wanted.topic, name)
	})
	if err != nil {
		return false, err
	}
	defer rt.Locks.Lock(c.stream())()
	var found diag.Diagnostics
	err = rt.check(ctx, conn, c, &found)
	diags.Append(found.Errors()...) // the plan has shown the warnings
	if err != nil || diags.HasError() {
		return false, err
	}
	result, err := rt.write(ctx, conn, c.Change)
	if len(result.Warnings) > 0 && err == nil {
		diags.AddWarning(fmt.Sprintf("Queue %q has lower settings than the defaults", c.model.Name.ValueString()),
			strings.Join(result.Warnings, "\n"))
	}
	return result.Incomplete, err
}

// reconnectWait is how long a write tries to replace a lost connection.
const reconnectWait = 15 * time.Second

// write repeats a write whose connection was lost, because it may have left a stream closed or without its consumer.
func (rt *runtime) write(ctx context.Context, conn *natsapi.Conn, c natsadmin.Change) (natsadmin.Result, error) {
	result, err := natsadmin.Write(ctx, conn, c)
	for deadline := time.Now().Add(reconnectWait); err != nil && !conn.IsConnected() && time.Now().Before(deadline); {
		if sleep.For(ctx, 250*time.Millisecond) != nil {
			break
		}
		if next, failed := rt.Connect(ctx); failed == nil {
			conn = next
			result, err = natsadmin.Write(ctx, conn, c)
		}
	}
	return result, err
}
