package nats

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/nats/admin"
	"github.com/redeliver/terraform-provider-redeliver/internal/nats/api"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/streams"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/sleep"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// queueResource is the lifecycle of a topic, a dead-letter queue or a parked queue.
type queueResource struct {
	kind
	rt *runtime
}

var (
	_ resource.ResourceWithConfigure   = (*queueResource)(nil)
	_ resource.ResourceWithModifyPlan  = (*queueResource)(nil)
	_ resource.ResourceWithImportState = (*queueResource)(nil)
	_ resource.ResourceWithIdentity    = (*queueResource)(nil)
)

func (r *queueResource) Schema(ctx context.Context, _ resource.SchemaRequest, resp *resource.SchemaResponse) {
	resp.Schema = r.schema(ctx)
}

func (r *queueResource) Configure(_ context.Context, req resource.ConfigureRequest, resp *resource.ConfigureResponse) {
	tfutil.RuntimeOf(req.ProviderData, &r.rt, &resp.Diagnostics)
}

func (r *queueResource) Read(ctx context.Context, req resource.ReadRequest, resp *resource.ReadResponse) {
	defer r.Identity.Identify(ctx, &req.State, resp.Identity, &resp.Diagnostics)
	state := r.load(ctx, req.State.Get, &resp.Diagnostics)
	streams.Reading[model]{
		Noun: r.noun, State: state, Imported: state.shared().Stream.IsNull(), Import: r.readImport,
		Refresh: func(ctx context.Context, state model, diags *diag.Diagnostics) error {
			return r.refresh(ctx, state, ownerOf(ctx, resp.Private), diags)
		},
	}.Read(ctx, r.rt.Run, resp)
}

// ownerOf returns the random text by which a resource recognises the objects that it created, and sets one if needed.
func ownerOf(ctx context.Context, private tfutil.PrivateState) (owner string) {
	const key = "owner"
	if text, _ := private.GetKey(ctx, key); json.Unmarshal(text, &owner) != nil {
		owner = rand.Text()
		private.SetKey(ctx, key, []byte(strconv.Quote(owner)))
	}
	return owner
}

// refresh mirrors the server's settings. A resource that lost its consumer stays, with no consumer settings.
func (r *queueResource) refresh(ctx context.Context, state model, owner string, diags *diag.Diagnostics) error {
	conn, err := r.rt.connect(ctx)
	if errors.Is(err, errUnknown) {
		warnUnchecked(diags, err)
		return nil
	} else if err != nil {
		return err
	}
	m, q := state.shared(), state.wanted(ctx, &diag.Diagnostics{})
	var stream api.Stream
	if q.Existing {
		stream, err = conn.Stream(ctx, q.Stream)
	} else {
		stream, err = admin.FindStream(ctx, conn, q.Stream, owner)
	}
	switch {
	case api.IsMissing(err) && q.Existing:
		// Without the resource, the plan would refuse to create it, and a destroy starts with such a plan.
		diags.AddWarning(fmt.Sprintf("Stream %q does not exist", q.Stream),
			fmt.Sprintf("Topic %q receives no messages. "+
				"Create the stream and apply again, or remove the topic.", q.topic))
		return nil
	case api.IsMissing(err):
		return streams.ErrGone
	case err != nil:
		return err
	case !q.Existing:
		m.Stream, m.StreamSettings = types.StringValue(stream.Name()), tfutil.StringMap(stream.Settings())
	}
	settings := topology.JetStreamSettings{}
	consumer, err := admin.FindConsumer(ctx, conn, stream.Name(), q.Consumer, owner)
	if err == nil {
		m.Consumer = types.StringValue(consumer.Name)
		settings, err = conn.Observe(ctx, stream, consumer, q.ConsumerSettings)
	}
	if err != nil && !api.IsMissing(err) {
		return err
	}
	m.ConsumerSettings = tfutil.StringMap(settings)
	r.rt.See(ownedKey(*m.stored(ctx)))
	return nil
}

func (r *queueResource) Create(ctx context.Context, req resource.CreateRequest, resp *resource.CreateResponse) {
	defer r.Identity.Identify(ctx, &resp.State, resp.Identity, &resp.Diagnostics)
	plan := r.load(ctx, req.Plan.Get, &resp.Diagnostics)
	ownerOf(ctx, resp.Private)
	if r.apply(ctx, "create", r.changeTo(ctx, plan, &resp.Diagnostics), &resp.Diagnostics) {
		resp.State.Raw = req.Plan.Raw
	}
}

func (r *queueResource) Update(ctx context.Context, req resource.UpdateRequest, resp *resource.UpdateResponse) {
	defer r.Identity.Identify(ctx, &resp.State, resp.Identity, &resp.Diagnostics)
	plan, state := r.load(ctx, req.Plan.Get, &resp.Diagnostics), r.load(ctx, req.State.Get, &resp.Diagnostics)
	c := r.changeTo(ctx, plan, &resp.Diagnostics)
	c.From, c.Owner = state.shared().stored(ctx), ownerOf(ctx, resp.Private)
	if r.apply(ctx, "update", c, &resp.Diagnostics) {
		resp.State.Raw = req.Plan.Raw
	}
}

func (r *queueResource) Delete(ctx context.Context, req resource.DeleteRequest, resp *resource.DeleteResponse) {
	m := r.load(ctx, req.State.Get, &resp.Diagnostics).shared()
	c := change{Change: admin.Change{
		From:       m.stored(ctx),
		AcceptLoss: tfutil.DeleteAnyway(ctx, req.Private, m.DeleteNonEmpty),
	}, model: m}
	if !r.apply(ctx, "delete", c, &resp.Diagnostics) {
		tfutil.ClearPassed(ctx, resp.Private, &resp.Diagnostics)
	}
}

// apply repeats the plan's checks, and writes if they pass. It reports whether the state must record the change.
func (r *queueResource) apply(ctx context.Context, operation string, c change, diags *diag.Diagnostics) bool {
	if diags.HasError() {
		return false
	}
	r.rt.Applying.Store(true)
	c.applying = true
	ctx, cancel := c.model.WithTimeout(ctx, operation)
	defer cancel()
	conn, err := r.rt.connect(ctx)
	if err == nil {
		err = streams.AwaitFailureQueues(ctx, c.wanted.failureQueues, func(name string) error { return checkFailureQueue(ctx, conn, c.wanted.topic, name) })
	}
	if err == nil {
		defer r.rt.Locks.Lock(c.stream())()
		var found diag.Diagnostics
		err = r.check(ctx, conn, c, &found)
		diags.Append(found.Errors()...) // the plan has shown the warnings
	}
	var result admin.Result
	if err == nil && !diags.HasError() {
		result, err = r.rt.write(ctx, conn, c.Change)
	}
	if len(result.Warnings) > 0 && err == nil {
		diags.AddWarning(fmt.Sprintf("Queue %q has lower settings than the defaults", c.model.Name.ValueString()),
			strings.Join(result.Warnings, "\n"))
	}
	tfutil.AddError(diags, "Could not "+operation+" the "+r.noun, err)
	return !diags.HasError() || result.Incomplete
}

// reconnectWait is how long a write tries to replace a lost connection.
const reconnectWait = 15 * time.Second

// write repeats a write whose connection was lost, because it may have left a stream closed or without its consumer.
func (rt *runtime) write(ctx context.Context, conn *api.Conn, c admin.Change) (admin.Result, error) {
	result, err := admin.Write(ctx, conn, c)
	for deadline := time.Now().Add(reconnectWait); err != nil && !conn.IsConnected() && time.Now().Before(deadline); {
		if sleep.For(ctx, 250*time.Millisecond) != nil {
			break
		}
		if next, failed := rt.connect(ctx); failed == nil {
			conn = next
			result, err = admin.Write(ctx, conn, c)
		}
	}
	return result, err
}
