package kafkatransport

import "sync/atomic"

// processRefetched is the sum of the refetchedBytes of all sessions.
var processRefetched atomic.Int64

// load sums up the entries of a partition or a session.
type load struct {
	// count is the number of entries that the engine has, and bytes the size of the records that it has.
	count, bytes int
	// shed is the part of count whose records the engine lacks.
	shed int
	// returning counts the shed entries that the engine has requeued. They are not part of count.
	returning int
	// shedBytes is the size of the records of all shed entries, and refetchedBytes the part that is in memory again.
	shedBytes, refetchedBytes int
}

// add adds another load if sign is 1, and subtracts it if sign is -1.
func (l *load) add(other load, sign int) {
	l.count += sign * other.count
	l.bytes += sign * other.bytes
	l.shed += sign * other.shed
	l.returning += sign * other.returning
	l.shedBytes += sign * other.shedBytes
	l.refetchedBytes += sign * other.refetchedBytes
}

// entries counts all entries, wherever they are.
func (l *load) entries() int { return l.count + l.returning }

func (e *entry) load() load {
	if e.stage == stageDelivered {
		return load{count: 1, bytes: e.size}
	}

	l := load{shedBytes: e.size}
	if e.record != nil {
		l.refetchedBytes = e.size
	}
	if e.stage == stageShed {
		l.count = 1
		l.shed = 1
	} else {
		l.returning = 1
	}
	return l
}

// addLoad changes the load of a partition, of its session and of the process.
func (s *session) addLoad(p *partition, l load, sign int) {
	p.unsettled.add(l, sign)
	s.unsettled.add(l, sign)
	if l.refetchedBytes != 0 {
		processRefetched.Add(int64(sign * l.refetchedBytes))
	}
}
