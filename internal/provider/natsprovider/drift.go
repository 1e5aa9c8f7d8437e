package natsprovider

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"strconv"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/lifecycle"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
)

// Refresh copies the server's settings into the state. A resource whose consumer was deleted stays in the state, with
// no consumer settings.
func (rt *runtime) Refresh(
	ctx context.Context, conn *natsapi.Conn, state model, private tfutil.PrivateState, diags *diag.Diagnostics,
) (tfutil.Drift, error) {
	stored := *state.shared().refreshedQueue(ctx)
	rt.seen.stored.Add(ownedKey(stored), stored)

	err := rt.withFailover(ctx, conn, func(conn *natsapi.Conn) error {
		return rt.refresh(ctx, conn, state, private, diags)
	})
	drift := driftOf(ctx, state)
	setFlag(ctx, private, replicaDriftKey, drift["replicas"] != nil, diags)
	return drift, err
}

func (rt *runtime) refresh(
	ctx context.Context, conn *natsapi.Conn, state model, private tfutil.PrivateState, diags *diag.Diagnostics,
) (err error) {
	owner := ownerToken(ctx, private)
	m, q := state.shared(), state.desiredState(ctx, &diag.Diagnostics{})
	var stream natsapi.Stream
	if q.Existing {
		stream, err = conn.Stream(ctx, q.Stream)
	} else {
		stream, err = natsadmin.FindStream(ctx, conn, q.Stream, owner)
	}
	switch {
	case natsapi.IsMissing(err) && q.Existing:
		// Keep the resource in the state. Otherwise the plan would try to create it and fail on the missing stream.
		// That would also block a destroy, which starts with such a plan.
		return nil
	case natsapi.IsMissing(err):
		tfutil.WarnOfDeletion(fmt.Sprintf("Stream %q", q.Stream), natstopology.DeletedStreamEffect(m.Role), diags)
		return lifecycle.ErrGone
	case err != nil:
		return err
	case stream.CheckLeader() != nil:
		return stream.CheckLeader()
	case !q.Existing:
		m.Stream, m.StreamSettings = types.StringValue(stream.Name()), tfutil.StringMap(stream.Settings())
		setFlag(ctx, private, removableMirrorKey, stream.Config.HasRemovableMirror(), diags)
	}
	rt.seen.streams.Add(stream.Name(), stream)

	settings := topology.JetStreamSettings{}
	consumer, err := natsadmin.FindConsumer(ctx, conn, stream.Name(), q.Consumer, owner)
	if err == nil {
		rt.seen.addConsumer(consumer)
		m.Consumer = types.StringValue(consumer.Name)
		settings, err = conn.ComparableSettings(ctx, stream, consumer, q.ConsumerSettings)
	}
	if err != nil && !natsapi.IsMissing(err) {
		return err
	}
	m.ConsumerSettings = tfutil.StringMap(settings)
	rt.NoteInState(ownedKey(*m.refreshedQueue(ctx)))
	return nil
}

// removableMirrorKey is in the private state if the last refresh found a mirror that its server can remove. The apply
// must reach the plan's decision, and does not refresh.
const removableMirrorKey = "removable_mirror"

func setFlag(ctx context.Context, private tfutil.PrivateState, key string, isSet bool, diags *diag.Diagnostics) {
	if isSet != hasFlag(ctx, private, key) {
		diags.Append(private.SetKey(ctx, key, strconv.AppendBool(nil, isSet))...)
	}
}

func hasFlag(ctx context.Context, private tfutil.PrivateState, key string) bool {
	value, _ := private.GetKey(ctx, key)
	return string(value) == "true"
}

// driftOf returns the drift of a refreshed state.
func driftOf(ctx context.Context, state model) tfutil.Drift {
	applied, queue := state.desiredState(ctx, &diag.Diagnostics{}), state.shared().refreshedQueue(ctx)
	stream, consumer := queue.StreamSettings, queue.ConsumerSettings
	live := topicModel{Extra: types.MapNull(types.StringType)}
	live.importOptions(stream)
	live.importConsumer(consumer, stream)
	limit := func(name string) types.Int64 {
		if n := natstopology.LimitOf(stream, name); n > 0 {
			return types.Int64Value(n)
		}
		return types.Int64Null()
	}
	subjects := func(settings topology.JetStreamSettings, name string) tfutil.Drift {
		return tfutil.Drift{"subjects": tfutil.StringSet(natstopology.ListOf(settings, name))}
	}
	ofStream := map[string]tfutil.Drift{
		natstopology.Replicas:        {"replicas": limit(natstopology.Replicas)},
		natstopology.MaxMessages:     {"max_messages": limit(natstopology.MaxMessages)},
		natstopology.MaxBytes:        {"max_bytes": limit(natstopology.MaxBytes)},
		natstopology.MaxMessageSize:  {"max_message_size": limit(natstopology.MaxMessageSize)},
		natstopology.Storage:         {"storage": live.Storage},
		natstopology.MaxAge:          {"max_age": live.MaxAge},
		natstopology.DuplicateWindow: {"duplicate_window": live.DuplicateWindow},
	}
	ofConsumer := map[string]tfutil.Drift{}
	if state.shared().Role == topology.RoleWork && len(consumer) > 0 {
		for _, name := range natstopology.ExtraSettings() {
			ofConsumer[name] = tfutil.Drift{"extra_consumer_settings": live.Extra}
		}
		ofConsumer[natstopology.AckWait] = tfutil.Drift{"ack_wait": live.AckWait}
		ofConsumer[natstopology.MaxAckPending] = tfutil.Drift{"max_ack_pending": live.MaxAckPending}
		ofStream[natstopology.Subjects] = subjects(stream, natstopology.Subjects)
		if queue.Existing {
			ofConsumer[natstopology.FilterSubjects] = subjects(consumer, natstopology.FilterSubjects)
		}
	}
	values := tfutil.Drift{}
	for _, d := range natstopology.Stream.Diff(natstopology.Planned(applied.StreamSettings, stream), stream) {
		maps.Copy(values, ofStream[d.Key])
	}
	for _, d := range natstopology.Consumer.Diff(applied.ConsumerSettings, consumer) {
		maps.Copy(values, ofConsumer[d.Key])
	}
	return values
}

// plannedState returns the queue that an edit aims for. Its stream keeps the drift that NATS cannot undo, unless that
// is a hazard and delete_non_empty allows a replacement.
func plannedState(ctx context.Context, e edit, diags *diag.Diagnostics) desiredState {
	want := e.Plan.desiredState(ctx, diags)
	want.configured = want.StreamSettings
	if !e.Exists || want.Existing {
		return want
	}

	live := e.State.shared().refreshedQueue(ctx)
	if live.Existing || live.Stream != want.Stream {
		return want
	}

	m := e.Plan.shared()
	acknowledged := tfutil.StringsOf(ctx, m.AcknowledgeWarnings)
	isRemovable := live.StreamSettings[natstopology.Mirror] != "" && hasFlag(ctx, e.Private, removableMirrorKey)
	if isRemovable && !natstopology.KeepsMirror(acknowledged) {
		want.removesMirror = true
		live.StreamSettings = natstopology.Promoted(live.StreamSettings)
	}

	for _, h := range natstopology.PermanentHazards(m.Role, want.Stream, want.configured, live.StreamSettings) {
		if e.AcceptLoss && !h.IsAcknowledged(acknowledged) {
			return want
		}
	}

	// An edit is no drift. It stays in the plan, which refuses it if NATS cannot make it.
	applied := e.State.desiredState(ctx, &diag.Diagnostics{})
	want.StreamSettings = natstopology.Planned(want.configured, live.StreamSettings)
	for _, d := range natstopology.Stream.Diff(want.configured, applied.StreamSettings) {
		if d.Want != "" {
			want.StreamSettings[d.Key] = d.Want
		}
	}
	return want
}

// explainDrift warns of the effect of each setting that changed on the server and not in the configuration. It must
// follow the checks, because it promises no repair after an error.
func (rt *runtime) explainDrift(c change, lastApplied desiredState, diags *diag.Diagnostics) {
	if c.To == nil || c.To.Stream != c.From.Stream {
		return
	}
	stream := rt.seen.streams.Get(c.From.Stream)
	retention := cmp.Or(stream.Settings()[natstopology.Retention], c.From.StreamSettings[natstopology.Retention])
	stored := rt.seen.stored.Get(ownedKey(*c.From))
	isBlocked := diags.HasError()

	var drift lifecycle.Drift
	explain := func(noun string, object natstopology.Object, old, before, want, live topology.JetStreamSettings) {
		for _, d := range object.Diff(want, live) {
			if d.Key == natstopology.MaxAckPending && stream.Config.LimitsPending(want) {
				isBlocked = true
			}

			// Adopting drift takes no update, so only the stored settings show it.
			wasInPlace := len(before) > 0 && before[d.Key] == want[d.Key]
			if old[d.Key] == want[d.Key] || wasInPlace {
				if d.Key == natstopology.Storage {
					d.Explanation += fmt.Sprintf(" To keep the stream, set storage = %q.", d.Live)
				}
				if d.Key == natstopology.FilterSubjects && retention != natstopology.RetentionWorkQueue {
					d.Explanation += " The repaired consumer does not go back to the messages that it has passed."
				}
				drift.Add(noun, d)
			}
		}
	}
	if !c.To.Existing && !c.From.Existing {
		explain("The stream", natstopology.Stream, lastApplied.StreamSettings, stored.StreamSettings,
			c.To.StreamSettings, c.From.StreamSettings)
	}

	switch {
	case len(c.From.ConsumerSettings) > 0:
		explain("The consumer", natstopology.Consumer, lastApplied.ConsumerSettings, stored.ConsumerSettings,
			c.To.ConsumerSettings, c.From.ConsumerSettings)
	case retention != "": // otherwise an apply plans again without a refresh, and would repeat the warning less exactly
		effect := natstopology.DeletedConsumerEffect(retention, c.To.ConsumerSettings[natstopology.DeliverPolicy])
		drift.AddMissing("Consumer", c.From.Consumer, effect)
	}

	drift.Warn(c.model.Role, c.model.Name.ValueString(), !isBlocked, diags)
}
