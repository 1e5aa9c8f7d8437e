package redisapi

import (
	"net"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	// replicaSilence is how long after its last ping a sentinel still promotes a replica.
	replicaSilence = 5 * time.Second
	// pingSilence is how old a ping may be if nothing is wrong. Sentinels ping every second.
	pingSilence = 3 * time.Second
)

// watch is what one sentinel sees of its master's deployment. Each time is that of a server's last answer to a ping,
// or a little earlier.
type watch struct {
	// isKnown is false if the user may not ask for the master's state.
	isKnown       bool
	isFailingOver bool
	masterPing    time.Time
	peerPings     []time.Time
	// replicas counts those that answer the sentinel.
	replicas int
	// promotable has the addresses of those that the sentinel may promote. hasBackup is true if another one has
	// priority 0.
	promotable []string
	hasBackup  bool
}

// newWatch reads the answers to SENTINEL MASTER, SENTINELS and REPLICAS. replicas is nil if that was refused.
func newWatch(askedAt time.Time, master map[string]string, peers, replicas []map[string]string) watch {
	lastPing := func(server map[string]string) time.Time {
		age, _ := strconv.ParseInt(server["last-ok-ping-reply"], 10, 64)
		return askedAt.Add(-time.Duration(age) * time.Millisecond)
	}

	w := watch{
		isKnown:       len(master) > 0,
		isFailingOver: strings.Contains(master["flags"], "failover_in_progress"),
		masterPing:    lastPing(master),
	}
	for _, peer := range peers {
		w.peerPings = append(w.peerPings, lastPing(peer))
	}

	if replicas == nil {
		w.replicas, _ = strconv.Atoi(master["num-slaves"])
	}
	for _, replica := range replicas {
		if askedAt.Sub(lastPing(replica)) >= replicaSilence {
			continue
		}

		w.replicas++
		if replica["slave-priority"] == "0" {
			w.hasBackup = true
		} else {
			w.promotable = append(w.promotable, net.JoinHostPort(replica["ip"], replica["port"]))
		}
	}
	return w
}

// hearsHalf reports whether the sentinel has heard from half of all sentinels since a time. The others are then too few
// for a failover without it.
func (w watch) hearsHalf(since time.Time) bool {
	heard := 1
	for _, ping := range w.peerPings {
		if ping.After(since) {
			heard++
		}
	}
	return 2*heard >= 1+len(w.peerPings)
}

// poll has the sentinels' answers to one lookup.
type poll struct {
	master   string
	opinions []opinion
	// replicas is the most replicas that answer a sentinel, or 0 if no sentinel may promote any of them.
	replicas int
	// promotable has the addresses of the replicas that a sentinel may promote. It is nil unless a further replica has
	// priority 0.
	promotable []string
	// isKnown is true if a sentinel has shown its watch. isCalm is true if nothing points to a failover.
	isKnown, isCalm bool
}

// newPoll sums up the opinions. It ignores a sentinel that is cut from the others, because that one also misses the
// replicas. previous may be nil.
func newPoll(previous *poll, master string, opinions []opinion, askedAt time.Time) *poll {
	since := askedAt.Add(-pingSilence)
	p := &poll{master: master, opinions: opinions}
	p.isCalm = p.vouchesFor(master, since)

	var hasWitness, hasBackup bool
	for _, o := range opinions {
		p.isKnown = p.isKnown || o.isKnown
		if !o.isKnown || !o.hearsHalf(since) {
			continue
		}

		hasWitness = true
		hasBackup = hasBackup || o.hasBackup
		p.replicas = max(p.replicas, o.replicas)
		p.promotable = append(p.promotable, o.promotable...)
	}
	slices.Sort(p.promotable)
	p.promotable = slices.Compact(p.promotable)

	switch {
	case !hasWitness && previous != nil:
		p.replicas = previous.replicas
		p.promotable = previous.promotable
	case !hasBackup:
		p.promotable = nil
	case len(p.promotable) == 0:
		p.replicas = 0
	}
	return p
}

// vouchesFor reports whether a server was still the master after a time, and no failover had begun.
func (p *poll) vouchesFor(master string, since time.Time) bool {
	var witnesses, pinged int
	for _, o := range p.opinions {
		if !o.isKnown || !o.hearsHalf(since) {
			continue
		}
		if o.master != master || o.isFailingOver {
			return false
		}

		witnesses++
		if o.masterPing.After(since) {
			pinged++
		}
	}
	return 2*pinged > witnesses
}
