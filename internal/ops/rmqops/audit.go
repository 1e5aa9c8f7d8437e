package rmqops

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/audit"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/definitions"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/plural"
)

// Audit audits a live vhost. If vhost is "", it audits all vhosts that the user may see, and lists the vhosts that it
// cannot read as unchecked.
func (b *Broker) Audit(ctx context.Context, vhost string) (ops.Audit, error) {
	client, err := b.Admin(ctx)
	if err != nil {
		return ops.Audit{}, err
	}
	names := []string{vhost}
	if vhost == "" {
		if names, err = b.VHosts(ctx); err != nil {
			return ops.Audit{}, err
		}
	}
	var snapshots []definitions.Snapshot
	var unchecked []string
	for _, name := range names {
		client.Forget(name)
		switch s, err := client.Snapshot(ctx, name); {
		case err == nil:
			snapshots = append(snapshots, s)
		case vhost != "" || ctx.Err() != nil:
			return ops.Audit{}, err
		default:
			unchecked = append(unchecked, err.Error())
		}
	}

	result := auditAll(snapshots, unchecked)
	if vhost != "" {
		return result, nil
	}

	// The broker hides the vhosts in which a user has no permissions.
	if _, err := client.Administrator(ctx); err != nil {
		result.Notes = append(result.Notes,
			fmt.Sprintf("The audit covers only the vhosts that the user can see: %s.", topology.QuotedList(names)))
	}
	return result, nil
}

// AuditScope audits the vhost that discovery covers.
func (b *Broker) AuditScope(ctx context.Context, vhost string) (ops.Audit, error) {
	return b.Audit(ctx, cmp.Or(vhost, rmqtopology.DefaultVHost))
}

// AuditSnapshots audits vhosts that were read from a definitions file.
func AuditSnapshots(vhosts []definitions.Snapshot) ops.Audit { return auditAll(vhosts, nil) }

func auditAll(snapshots []definitions.Snapshot, unchecked []string) ops.Audit {
	var findings []topology.Finding
	var notes []string
	queues, consumersUnknown := 0, false
	for _, s := range snapshots {
		queues += len(s.Queues)
		findings = append(findings, audit.Run(s)...)
		consumersUnknown = consumersUnknown || slices.ContainsFunc(s.Queues, func(q definitions.Queue) bool { return q.Consumers == nil })
		if len(s.Dangling) > 0 {
			notes = append(notes, danglingNote(s))
		}
	}
	if consumersUnknown {
		notes = append(notes, fmt.Sprintf("Rule %s was skipped: it needs a live broker with statistics enabled.", audit.RuleHoldConsumed))
	}
	return ops.NewAudit(queues, findings, notes, unchecked)
}

func danglingNote(s definitions.Snapshot) string {
	location := "the file"
	if s.VHost != "" {
		location = fmt.Sprintf("vhost %q", s.VHost)
	}
	n := len(s.Dangling)
	return fmt.Sprintf("The audit skipped %s %s whose source or destination is not in %s, such as %q -> %q.",
		ops.FormatCount(n), plural.Of(n, "binding", "bindings"), location, s.Dangling[0].Source, s.Dangling[0].Destination)
}
