package redisadmin

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/verify"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
)

// The kinds of objects on Redis.
const (
	Stream verify.Kind = "stream"
	Group  verify.Kind = "group"
)

// Verify reads each stream and group of a topic. An object that the user may not read is reported as unknown, and
// causes no error.
func Verify(ctx context.Context, conn *redisapi.Conn, m topology.Manifest) (verify.Report, error) {
	v, err := NewVerifier(ctx, conn)
	if err != nil {
		return verify.Report{}, err
	}
	return v.Verify(ctx, m)
}

// Verifier verifies several topics with one reading of the servers' settings.
type Verifier struct {
	conn              *redisapi.Conn
	serverFindings    []topology.Finding
	unreadableServers []string
}

// NewVerifier reads the servers' settings.
func NewVerifier(ctx context.Context, conn *redisapi.Conn) (Verifier, error) {
	findings, unreadableServers, err := AuditServers(ctx, conn)
	return Verifier{conn, findings, unreadableServers}, err
}

// Verify is like the function [Verify].
func (v Verifier) Verify(ctx context.Context, m topology.Manifest) (verify.Report, error) {
	r := verify.Report{Topic: m.Topic}
	r.AddHazards(redistopology.HazardsOf(v.serverFindings)...)
	if len(v.unreadableServers) > 0 {
		r.Notes = append(r.Notes, "Eviction and persistence were not checked, because the server refuses CONFIG GET and INFO; allow +info.")
	}
	for _, role := range []topology.Role{topology.RoleWork, topology.RoleDeadLetter, topology.RoleParked} {
		q := redistopology.QueueOf(m, role)
		if q == nil {
			continue
		}
		stream := verify.Object{Kind: Stream, Name: q.Stream, Role: role, Status: verify.Missing}
		group := verify.Object{Kind: Group, Name: redistopology.GroupObject(q.Stream, q.Group), Role: role, Status: verify.Missing}
		switch live, keyType, err := Read(ctx, v.conn, q.Stream); {
		case redisapi.IsDenied(err):
			stream.Status, group.Status, r.Unseen = verify.Unknown, verify.Unknown, append(r.Unseen, err.Error())
		case err != nil:
			return verify.Report{}, err
		case keyType != redisapi.TypeNone:
			stream.Status, stream.Differences = verify.Present, streamDrift(v.conn, m, role, live, keyType)
			if stream.Differences != nil {
				stream.Status = verify.Drifted
			}
			if _, found := live.Group(q.Group); found {
				group.Status = verify.Present
			} else if role == topology.RoleWork {
				group.Absence.Effect = redistopology.DeletedGroupEffect
			}
			if role != topology.RoleWork {
				stream.Messages = &verify.Depth{Queue: q.Stream, Total: live.Length, Exists: true, Known: true}
			}

			queue := NewLiveQueue(live, m, role)
			r.AddHazards(queue.Hazards()...)
			r.Tolerated = append(r.Tolerated, queue.Tolerated()...)
		default:
			stream.Absence = topology.Finding{Loss: topology.LossCertain, Effect: redistopology.DeletedStreamEffect(role)}
		}
		r.Objects = append(r.Objects, stream, group)
	}
	return r, nil
}

// NewLiveQueue prepares the queue with this role for its judgment.
func NewLiveQueue(live redistopology.Stream, m topology.Manifest, role topology.Role) redistopology.LiveQueue {
	return redistopology.LiveQueue{
		Role: role, Want: *redistopology.QueueOf(m, role), Live: live, IsDiscovered: m.Discovery != nil,
	}
}

func streamDrift(
	conn *redisapi.Conn, m topology.Manifest, role topology.Role, live redistopology.Stream, keyType string,
) (out []topology.Difference) {
	add := func(key, want, have, explanation string) {
		out = append(out, topology.Difference{
			Key: key, Want: want, Live: have, Meaning: topology.ChangesBehaviour, Explanation: explanation,
		})
	}
	if keyType != redisapi.TypeStream {
		add("type", redisapi.TypeStream, keyType,
			"The key cannot receive messages. Rename or delete it, and run terraform apply.")
	}
	if live.Expiry > 0 {
		add("expiry", "", topology.FormatDuration(live.Expiry.Round(time.Second)),
			"Redis will delete the stream with all its messages. Run PERSIST.")
		out[len(out)-1].Loss = topology.LossPossible
	}
	if err := redistopology.CheckCluster(m); err != nil && conn.Cluster && role == topology.RoleWork {
		add("hash_tag", "one for all streams", "several", "Consumers cannot start, because "+err.Error()+".")
	}
	return out
}

// AuditServers audits the settings of each master. unreadableServers has the addresses of the masters that do not show
// their settings.
func AuditServers(
	ctx context.Context, conn *redisapi.Conn,
) (findings []topology.Finding, unreadableServers []string, err error) {
	settings, err := conn.ServerSettings(ctx)
	for _, address := range slices.Sorted(maps.Keys(settings)) {
		findings = append(findings, redistopology.AuditServer(address, settings[address])...)
		if len(settings[address]) == 0 {
			unreadableServers = append(unreadableServers, address)
		}
	}
	return findings, unreadableServers, err
}
