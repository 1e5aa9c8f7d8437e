package natstransport

import "time"

// confirmGroup lets acks share a confirmation. While one ack awaits its answer, later acks are sent without a reply
// subject. When the answer arrives, the last of them is sent again with a reply subject, and its answer confirms them
// all: the server takes a connection's acks in order, and two answers in quick succession leave no time for a leader
// election that could lose the acks between them. If an answer is late, each ack is resent separately.
type confirmGroup struct {
	// leadReply is the reply subject of the ack that asks for an answer, or "".
	leadReply string
	// earlierReplies are the reply subjects of the acks that its answer confirms. laterReplies are the reply subjects
	// of the acks that were sent since. Those acks are sent without their reply subjects, which serve as their keys in
	// session.unconfirmed.
	earlierReplies, laterReplies []string
}

// submitAck sends an ack. s.leases is locked.
func (s *session) submitAck(x settlement, now time.Time) {
	g, reply := &s.group, s.replySubject()
	if lead, isPending := s.unconfirmed[g.leadReply]; !isPending || lead.wasResent {
		g.leadReply, g.earlierReplies, g.laterReplies = reply, g.earlierReplies[:0], g.laterReplies[:0]
		s.submit(reply, x, now)
		return
	}
	if s.send(x.subject, "", ack) {
		x.sentAt = now
	}
	s.unconfirmed[reply], g.laterReplies = x, append(g.laterReplies, reply)
}

// confirm forgets a settlement (an ack or a nak) that the server has answered, and the acks that share the answer.
// s.leases is locked.
func (s *session) confirm(reply string) {
	wasResent, g := s.unconfirmed[reply].wasResent, &s.group
	s.release(reply)
	if reply != g.leadReply {
		return
	}
	g.leadReply = ""
	if wasResent {
		return
	}
	for _, earlierReply := range g.earlierReplies {
		s.release(earlierReply)
	}
	if last := len(g.laterReplies) - 1; last >= 0 && s.unconfirmed[g.laterReplies[last]].isAck {
		g.leadReply, g.earlierReplies, g.laterReplies = g.laterReplies[last], g.laterReplies[:last], g.earlierReplies[:0]
		s.submit(g.leadReply, s.unconfirmed[g.leadReply], time.Now())
	}
}

// release forgets a settlement. Its reply subject is used again if no further answer can come.
func (s *session) release(reply string) {
	if x, isPending := s.unconfirmed[reply]; isPending && !x.wasResent {
		s.freeReplies = append(s.freeReplies, reply)
	}
	delete(s.unconfirmed, reply)
}
