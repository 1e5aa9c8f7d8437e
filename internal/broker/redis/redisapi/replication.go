package redisapi

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

// A sentinel may promote any replica that answers its pings, while the old master still takes writes. So a write is
// safe once all those replicas have it. If one does not answer, it has either failed or been promoted, and only the
// sentinels know which. Waiting for the connected replicas is not enough, because a promoted one disconnects.
// backups.go has the exception for replicas with priority 0.

const (
	// ReplicaTimeout is how long a write waits for the replicas. It is below the client's default read timeout.
	ReplicaTimeout = time.Second
	// vouchTimeout is how long it then waits for the sentinels. That covers a ping, and two lookups with a silent
	// sentinel.
	vouchTimeout = 6 * time.Second
	// While a replica is excused, one write in each probeInterval gives it probeTimeout to answer.
	probeInterval, probeTimeout = time.Second, 100 * time.Millisecond
	// excuseLifetime ends an excuse, also that of a replica that is too far away for a probe.
	excuseLifetime = 30 * time.Second
	// refusalLifetime is how long WAIT is not sent after the server has refused it.
	refusalLifetime = time.Minute
)

// ErrUnreplicated says that a failover may undo a write.
var ErrUnreplicated = errors.New("the replicas may lack the write")

// replication decides how many replicas the writes of a client wait for.
type replication struct {
	mu sync.Mutex
	// answering is how many replicas are awaited until excusedUntil. The sentinels have shown that the others are
	// missing for another reason than a failover.
	answering             int
	excusedUntil, probeAt time.Time
	// refusedUntil is when WAIT is tried again. hasWarned is true once [Conn.TakeFailoverWarning] has returned a text.
	refusedUntil time.Time
	hasWarned    bool
	// isRoleAllowed says whether the user may send ROLE. That is checked again at roleCheckAt.
	isRoleAllowed bool
	roleCheckAt   time.Time
}

// ExecDurably is [Exec] for writes that must survive a failover by sentinels. If they may not, it returns an error and
// gives that to each command that has succeeded. That error is no [redis.Error], because the writes may also stay.
func (c *Conn) ExecDurably(ctx context.Context, pipe redis.Pipeliner) error {
	if c.failover == nil {
		Exec(ctx, pipe)
		return nil
	}

	writes := pipe.Cmds()
	err := c.failover.execAndWait(ctx, c, pipe)
	for _, write := range writes {
		if write.Err() == nil {
			write.SetErr(err)
		}
	}
	return err
}

func (f *failover) execAndWait(ctx context.Context, c *Conn, pipe redis.Pipeliner) error {
	before := f.latest.Load()
	awaited, probes := f.replication.plan(before, time.Now())
	if awaited == 0 && !probes {
		Exec(ctx, pipe)
		return nil
	}

	var backups *backupWait
	count := awaited
	if awaited == before.replicas && before.promotable != nil && f.replication.mayAskRole(ctx, c) {
		backups = &backupWait{poll: before, written: pipe.Do(ctx, "role")}
		count = min(count, len(before.promotable))
	}

	// WAIT covers the writes of its own connection.
	wait := pipe.Do(ctx, "wait", count, ReplicaTimeout.Milliseconds())
	if backups != nil {
		backups.replicated = pipe.Do(ctx, "role")
	}
	var probe *redis.Cmd
	if probes {
		probe = pipe.Do(ctx, "wait", before.replicas, probeTimeout.Milliseconds())
	}
	Exec(ctx, pipe)

	answered, err := wait.Int()
	if backups != nil && err == nil && answered >= count {
		var isSafe bool
		if answered, isSafe = f.awaitPromotable(ctx, c, backups); isSafe {
			return nil
		}
	}

	switch {
	case isWaitRefused(err):
		f.replication.noteRefusal()
		return nil
	case isReply(err):
		return errors.New("waiting for the replicas: " + err.Error())
	case err != nil:
		return err
	case answered >= awaited:
		if probes {
			answered, _ = probe.Int() // a failed probe shows no replica
			f.replication.noteProbe(answered)
		}
		return nil
	}

	if !f.awaitVouching(ctx, before.master, time.Now().Add(-ReplicaTimeout)) {
		return fmt.Errorf("%w: only %d of %d answered, and the sentinels do not confirm that %s is still the master; "+
			"if no failover follows, check the replicas and the sentinels", ErrUnreplicated, answered, awaited, before.master)
	}
	f.replication.excuse(answered)
	return nil
}

// isWaitRefused reports whether an ACL or the server forbids WAIT. A refused login gives its error to every command.
func isWaitRefused(err error) bool {
	isForbidden := IsDenied(err) || redis.HasErrorPrefix(err, "unknown command")
	return isForbidden && strings.Contains(err.Error(), "'wait'")
}

// awaitVouching reports whether the sentinels show in time that a server was still their master after a write.
func (f *failover) awaitVouching(ctx context.Context, master string, writtenAt time.Time) bool {
	ctx, cancel := context.WithTimeout(ctx, vouchTimeout)
	defer cancel()

	for {
		switch p := f.latest.Load(); {
		case p.master != master:
			return false
		case p.vouchesFor(master, writtenAt):
			return true
		case sleep.For(ctx, sentinelInterval/20) != nil:
			return false
		}
	}
}

// plan returns how many replicas a write waits for, and whether it then probes for the excused ones.
func (r *replication) plan(p *poll, now time.Time) (awaited int, probes bool) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if !p.isCalm || r.answering >= p.replicas {
		r.excusedUntil = time.Time{}
	}

	switch {
	case now.Before(r.refusedUntil):
		return 0, false
	case now.After(r.excusedUntil):
		return p.replicas, false
	case now.Before(r.probeAt):
		return r.answering, false
	}
	r.probeAt = now.Add(probeInterval)
	return r.answering, true
}

func (r *replication) excuse(answering int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.answering = answering
	r.excusedUntil = time.Now().Add(excuseLifetime)
}

func (r *replication) noteProbe(answered int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.answering = max(r.answering, answered)
}

func (r *replication) noteRefusal() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.refusedUntil = time.Now().Add(refusalLifetime)
}

// TakeFailoverWarning says why [Conn.ExecDurably] has not waited for the replicas. Later calls return "".
func (c *Conn) TakeFailoverWarning() string {
	if c.failover == nil {
		return ""
	}

	r := &c.failover.replication
	r.mu.Lock()
	defer r.mu.Unlock()

	var cause string
	switch {
	case r.hasWarned:
		return ""
	case !r.refusedUntil.IsZero():
		cause = "Redis refuses WAIT; give the user the ACL rule +wait"
	case !c.failover.latest.Load().isKnown:
		cause = "the sentinels do not show the replicas; give their user the ACL rule +sentinel|master"
	default:
		return ""
	}
	r.hasWarned = true
	return "a failover can lose confirmed writes, because " + cause
}
