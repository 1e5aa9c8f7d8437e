package redisapi

import (
	"context"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

// A backup is a replica with priority 0. No sentinel promotes it, so a write need not wait for it. A lower count in
// WAIT would lose writes, because a backup still answers after the promoted replica has disconnected. ROLE shows which
// replicas have answered. A user who may not send ROLE waits for all replicas.

// The first and the longest pause before ROLE is sent again.
const (
	firstRolePause   = 200 * time.Microsecond
	longestRolePause = 20 * time.Millisecond
)

// backupWait is a write that need not wait for backups.
type backupWait struct {
	poll *poll
	// written and replicated are the commands ROLE before and after its WAIT.
	written, replicated *redis.Cmd
}

// mayAskRole reports whether the user may send ROLE. It tries that once in each refusalLifetime.
func (r *replication) mayAskRole(ctx context.Context, c *Conn) bool {
	r.mu.Lock()
	isAllowed := r.isRoleAllowed
	isDue := time.Now().After(r.roleCheckAt)
	r.mu.Unlock()
	if !isDue {
		return isAllowed
	}

	err := c.Do(ctx, "role").Err()
	if err != nil && !isReply(err) {
		return false // the next write asks again
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	r.isRoleAllowed = err == nil
	r.roleCheckAt = time.Now().Add(refusalLifetime)
	return r.isRoleAllowed
}

// awaitPromotable waits until every replica that may be promoted has a write. If one stays silent, it returns how many
// replicas have answered.
func (f *failover) awaitPromotable(ctx context.Context, c *Conn, w *backupWait) (answered int, isSafe bool) {
	ctx, cancel := context.WithTimeout(ctx, ReplicaTimeout)
	defer cancel()

	written, isMaster := parseRole(w.written)
	if !isMaster {
		return 0, false
	}

	reply := w.replicated
	for pause := firstRolePause; ; pause = min(2*pause, longestRolePause) {
		if now, isMaster := parseRole(reply); isMaster {
			addresses := now.replicasAt(written.offset)
			answered = len(addresses)

			// The count decides if the sentinels have other names for the replicas than the master.
			isMissing := func(address string) bool { return !slices.Contains(addresses, address) }
			if answered >= w.poll.replicas || !slices.ContainsFunc(w.poll.promotable, isMissing) {
				return answered, true
			}
		}

		if sleep.For(ctx, pause) != nil {
			return answered, false
		}
		reply = c.Do(ctx, "role")
		if f.current.Load().master != w.poll.master {
			return 0, false // the reply may be the new master's, whose offsets say nothing about the write
		}
	}
}

// masterRole is a master's reply to ROLE.
type masterRole struct {
	offset int64
	// replicas has the offset that each connected replica has acknowledged, by its address.
	replicas map[string]int64
}

func parseRole(cmd *redis.Cmd) (role masterRole, isMaster bool) {
	fields, _ := cmd.Slice() // a failed command has no fields
	if len(fields) != 3 || fields[0] != "master" {
		return role, false
	}

	role.offset, isMaster = fields[1].(int64)
	role.replicas = map[string]int64{}
	replicas, _ := fields[2].([]any)
	for _, replica := range replicas {
		if texts, _ := redis.NewCmdResult(replica, nil).StringSlice(); len(texts) == 3 {
			role.replicas[net.JoinHostPort(texts[0], texts[1])], _ = strconv.ParseInt(texts[2], 10, 64)
		}
	}
	return role, isMaster
}

// replicasAt returns the addresses of the replicas that have reached an offset.
func (r masterRole) replicasAt(offset int64) (addresses []string) {
	for address, reached := range r.replicas {
		if reached >= offset {
			addresses = append(addresses, address)
		}
	}
	return addresses
}
