package nats

import (
	"context"
	"errors"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/resource"

	"github.com/redeliver/terraform-provider-redeliver/internal/nats/admin"
	"github.com/redeliver/terraform-provider-redeliver/internal/nats/api"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/streams"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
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
	streams.Reading[model]{Noun: r.noun, State: state, Imported: state.shared().Stream.IsNull(), Import: r.readImport, Refresh: r.refresh}.Read(ctx, r.rt.Run, resp)
}

// refresh mirrors the server's settings. A resource whose own stream lost its consumer stays, with no consumer settings.
func (r *queueResource) refresh(ctx context.Context, state model, diags *diag.Diagnostics) error {
	conn, err := r.rt.connect(ctx)
	if errors.Is(err, errUnknown) {
		warnUnchecked(diags, err)
		return nil
	} else if err != nil {
		return err
	}
	m, q := state.shared(), state.wanted(ctx, &diag.Diagnostics{})
	if !q.Existing {
		stream, err := conn.Stream(ctx, q.Stream)
		if err != nil {
			return goneIfMissing(err)
		}
		m.StreamSettings = tfutil.StringMap(stream.Settings())
	}
	consumer, err := conn.Consumer(ctx, q.Stream, q.Consumer)
	if err != nil && (q.Existing || !api.IsMissing(err)) {
		return goneIfMissing(err)
	}
	m.ConsumerSettings = tfutil.StringMap(consumer.Settings())
	r.rt.See(ownedKey(q.JetStreamQueue))
	return nil
}

func goneIfMissing(err error) error {
	if api.IsMissing(err) {
		return streams.ErrGone
	}
	return err
}

func (r *queueResource) Create(ctx context.Context, req resource.CreateRequest, resp *resource.CreateResponse) {
	defer r.Identity.Identify(ctx, &resp.State, resp.Identity, &resp.Diagnostics)
	plan := r.load(ctx, req.Plan.Get, &resp.Diagnostics)
	c := r.changeTo(ctx, plan, &resp.Diagnostics)
	r.apply(ctx, "create", c, &resp.Diagnostics, func(ctx context.Context, conn *api.Conn) error {
		streamCreated, err := admin.Create(ctx, conn, *c.To)
		if err == nil || streamCreated {
			resp.State.Raw = req.Plan.Raw
		}
		return err
	})
}

func (r *queueResource) Update(ctx context.Context, req resource.UpdateRequest, resp *resource.UpdateResponse) {
	defer r.Identity.Identify(ctx, &resp.State, resp.Identity, &resp.Diagnostics)
	plan, state := r.load(ctx, req.Plan.Get, &resp.Diagnostics), r.load(ctx, req.State.Get, &resp.Diagnostics)
	c := r.changeTo(ctx, plan, &resp.Diagnostics)
	c.From = state.shared().stored(ctx)
	r.apply(ctx, "update", c, &resp.Diagnostics, func(ctx context.Context, conn *api.Conn) error {
		err := admin.Update(ctx, conn, *c.From, *c.To)
		if err == nil {
			resp.State.Raw = req.Plan.Raw
		}
		return err
	})
}

func (r *queueResource) Delete(ctx context.Context, req resource.DeleteRequest, resp *resource.DeleteResponse) {
	m := r.load(ctx, req.State.Get, &resp.Diagnostics).shared()
	c := change{Change: admin.Change{From: m.stored(ctx)}, model: m, accepted: tfutil.DeleteAnyway(ctx, req.Private, m.DeleteNonEmpty)}
	r.apply(ctx, "delete", c, &resp.Diagnostics, func(ctx context.Context, conn *api.Conn) error {
		return admin.Delete(ctx, conn, *c.From, c.accepted)
	})
	if resp.Diagnostics.HasError() {
		tfutil.ClearPassed(ctx, resp.Private, &resp.Diagnostics)
	}
}

// apply repeats the plan's checks, and writes if they pass.
func (r *queueResource) apply(ctx context.Context, operation string, c change, diags *diag.Diagnostics, write func(context.Context, *api.Conn) error) {
	if diags.HasError() {
		return
	}
	r.rt.Applying.Store(true)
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
	if err == nil && !diags.HasError() {
		err = write(ctx, conn)
	}
	tfutil.AddError(diags, "Could not "+operation+" the "+r.noun, err)
}
