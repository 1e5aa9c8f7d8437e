package natsprovider

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"

	"github.com/hashicorp/terraform-plugin-framework/diag"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/lifecycle"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
)

// ownerToken returns the random token by which a resource recognises the streams and consumers that it created. It
// generates and saves a token if the private state has none.
func ownerToken(ctx context.Context, private tfutil.PrivateState) (owner string) {
	const key = "owner"
	if text, _ := private.GetKey(ctx, key); json.Unmarshal(text, &owner) != nil {
		owner = rand.Text()
		private.SetKey(ctx, key, []byte(strconv.Quote(owner)))
	}
	return owner
}

// Write implements [lifecycle.Driver]. It returns true after a partial create, so that the state is saved.
func (rt *runtime) Write(ctx context.Context, conn *natsapi.Conn, e edit, diags *diag.Diagnostics) (bool, error) {
	m := e.Plan.shared()
	m.choosesReplicas = m.Replicas.IsUnknown()

	c := rt.changeOf(ctx, e)
	if !e.Destroys {
		if owner := ownerToken(ctx, e.Private); e.Exists {
			c.Owner = owner
		}
	}
	err := lifecycle.AwaitFailureQueues(ctx, c.desired.failureQueues, func(name string) error {
		return rt.withFailover(ctx, conn, func(current *natsapi.Conn) error {
			conn = current
			return rt.checkFailureQueue(ctx, conn, c.desired.topic, name)
		})
	})
	if err != nil {
		return false, err
	}
	if e.GuardsTraffic() {
		err := rt.withFailover(ctx, conn, func(current *natsapi.Conn) error {
			conn = current
			return natsadmin.AwaitQuiet(ctx, conn, *c.From)
		})
		if err != nil {
			return false, tfutil.ExplainArrivals("stream", c.stream(), err)
		}
	}

	defer rt.Locks.Lock(c.stream())()
	var objections diag.Diagnostics
	err = rt.withFailover(ctx, conn, func(current *natsapi.Conn) error {
		conn, objections = current, nil
		return rt.check(ctx, conn, c, &objections)
	})
	diags.Append(objections.Errors()...) // the plan has shown the warnings
	if err != nil || diags.HasError() {
		return false, err
	}
	// An interrupted write may have left a stream closed to publishers, or without its consumer.
	var result natsadmin.Result
	var replication natsadmin.Replication
	err = rt.withFailover(ctx, conn, func(conn *natsapi.Conn) (err error) {
		if m.choosesReplicas {
			replication, result, err = natsadmin.CreateReplicated(ctx, conn, *c.To)
			m.saveReplicas(replication)
		} else {
			result, err = natsadmin.Write(ctx, conn, c.Change)
		}
		return err
	})
	if err == nil {
		warnOfFewerReplicas(c.stream(), replication, diags)
	}
	if len(result.Warnings) > 0 && err == nil {
		diags.AddWarning(fmt.Sprintf("Queue %q has lower settings than the defaults", c.model.Name.ValueString()),
			strings.Join(result.Warnings, "\n"))
	}
	return result.Incomplete, err
}
