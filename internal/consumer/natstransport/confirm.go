package natstransport

import "time"

// confirmGroup lets acks share a confirmation. While one ack awaits its answer, later ones are sent without asking for
// any. The last of them is then repeated, and its answer confirms them all: the server takes a connection's acks in
// order, and an election does not fit between two prompt answers. Otherwise each is resent by itself.
type confirmGroup struct {
	// awaited is the reply subject of the ack that asks for an answer, or "".
	awaited string
	// before are the reply subjects of the acks that its answer confirms, and after those of the acks since.
	before, after []string
}

// submitAck sends an ack. s.leases is locked.
func (s *session) submitAck(x settlement, now time.Time) {
	g, reply := &s.group, s.replySubject()
	if lead, waiting := s.unconfirmed[g.awaited]; !waiting || lead.resent {
		g.awaited, g.before, g.after = reply, g.before[:0], g.after[:0]
		s.submit(reply, x, now)
		return
	}
	if s.send(x.subject, "", ack) {
		x.sent = now
	}
	s.unconfirmed[reply], g.after = x, append(g.after, reply)
}

// confirm ends a settlement that the server has answered, and the acks that share the answer. s.leases is locked.
func (s *session) confirm(reply string) {
	resent, g := s.unconfirmed[reply].resent, &s.group
	s.release(reply)
	if reply != g.awaited {
		return
	}
	if g.awaited = ""; resent {
		return
	}
	for _, shared := range g.before {
		s.release(shared)
	}
	if last := len(g.after) - 1; last >= 0 && s.unconfirmed[g.after[last]].ack {
		g.awaited, g.before, g.after = g.after[last], g.after[:last], g.before[:0]
		s.submit(g.awaited, s.unconfirmed[g.awaited], time.Now())
	}
}

// release forgets a settlement. Its reply subject is used again if no further answer can come.
func (s *session) release(reply string) {
	if x, awaited := s.unconfirmed[reply]; awaited && !x.resent {
		s.spare = append(s.spare, reply)
	}
	delete(s.unconfirmed, reply)
}
