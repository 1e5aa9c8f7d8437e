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

// Verify reads each stream and group of a topic. One that the user may not read is unknown, and is no error.
func Verify(ctx context.Context, conn *redisapi.Conn, m topology.Manifest) (verify.Report, error) {
	r := verify.Report{Topic: m.Topic}
	findings, hidden, err := Servers(ctx, conn)
	if err != nil {
		return r, err
	}
	if len(hidden) > 0 {
		r.Notes = append(r.Notes, "Eviction and persistence were not checked, because the server refuses CONFIG GET and INFO; allow +info.")
	}
	for _, role := range []topology.Role{topology.RoleWork, topology.RoleDeadLetter, topology.RoleParked} {
		q := redistopology.QueueOf(m, role)
		if q == nil {
			continue
		}
		stream := verify.Object{Kind: Stream, Name: q.Stream, Role: role, Status: verify.Missing}
		group := verify.Object{Kind: Group, Name: redistopology.GroupObject(q.Stream, q.Group), Role: role, Status: verify.Missing}
		switch live, keyType, err := Read(ctx, conn, q.Stream); {
		case redisapi.IsDenied(err):
			stream.Status, group.Status, r.Unseen = verify.Unknown, verify.Unknown, append(r.Unseen, err.Error())
		case err != nil:
			return verify.Report{}, err
		case keyType != redisapi.TypeNone:
			if stream.Status, stream.Differences = verify.Present, drift(conn, m, role, live, keyType); stream.Differences != nil {
				stream.Status = verify.Drifted
			}
			if _, found := live.Group(q.Group); found {
				group.Status = verify.Present
			}
			if live.Expiry = 0; role != topology.RoleWork { // an expiry is drift
				stream.Messages = &verify.Depth{Queue: q.Stream, Total: live.Length, Exists: true, Known: true}
			}
			findings = append(findings, Audit(live, m, role)...)
		}
		r.Objects = append(r.Objects, stream, group)
	}
	for _, f := range findings {
		r.Warnings = append(r.Warnings, f.Consequence+" "+f.Fix)
	}
	return r, nil
}

// Audit returns the findings that concern one queue of a topic: those of its stream and its group, and other groups
// that stop its trimming.
func Audit(live redistopology.Stream, m topology.Manifest, role topology.Role) []topology.Finding {
	q, discovered := redistopology.QueueOf(m, role), m.Discovery != nil
	trimming := ""
	if role == topology.RoleWork && (!q.Existing || discovered && q.Group == string(topology.Redeliver)) {
		trimming = q.Group
	}
	group, _ := live.Group(q.Group)
	return slices.DeleteFunc(redistopology.AuditStream(live, trimming), func(f topology.Finding) bool {
		if f.Object != redistopology.GroupObject(q.Stream, q.Group) {
			return f.Object != q.Stream && f.Rule != redistopology.RuleForgottenGroup
		}
		// Purges delete unread dead letters, and a new group on an existing stream never needed its history.
		expected := role != topology.RoleWork || q.Existing && !discovered && group.NeverRead()
		return f.Rule == redistopology.RuleUnreadTrimmed && expected
	})
}

func drift(conn *redisapi.Conn, m topology.Manifest, role topology.Role, live redistopology.Stream, keyType string) (out []topology.Difference) {
	add := func(key, want, have, why string) {
		out = append(out, topology.Difference{Key: key, Want: want, Live: have, Meaning: topology.ChangesBehaviour, Explanation: why})
	}
	if keyType != redisapi.TypeStream {
		add("type", redisapi.TypeStream, keyType, "the key cannot receive messages; rename or delete it, and run terraform apply")
	}
	if live.Expiry > 0 {
		add("expiry", "", topology.FormatDuration(live.Expiry.Round(time.Second)), "Redis will delete the stream with all its messages; run PERSIST")
	}
	if err := redistopology.CheckCluster(m); err != nil && conn.Cluster && role == topology.RoleWork {
		add("hash_tag", "one for all streams", "several", err.Error())
	}
	return out
}

// Servers audits the settings of each master. hidden has the addresses of those that do not show them.
func Servers(ctx context.Context, conn *redisapi.Conn) (findings []topology.Finding, hidden []string, err error) {
	all, err := conn.ServerSettings(ctx)
	for _, address := range slices.Sorted(maps.Keys(all)) {
		if findings = append(findings, redistopology.AuditServer(address, all[address])...); len(all[address]) == 0 {
			hidden = append(hidden, address)
		}
	}
	return findings, hidden, err
}
