package loss_test

import "time"

var natsGuards = brokerGuards{
	cases: guardCases{
		"renamed-topic": replayReportsARenamedTopic,
		"max-messages": refusedEdit{
			safe: `{"max_messages":3}`, lossy: `{"max_messages":2}`,
			reason: "may delete the oldest", override: deleteNonEmpty,
		}.check,
		"max-age": refusedEdit{
			safe: `{"max_age":"5h"}`, lossy: `{"max_age":"1h"}`,
			reason: "The oldest message", override: deleteNonEmpty,
			fill: func(s *site) {
				s.publish("ack 1")
				s.editStream(func(st *stream) { st.messages[0].Time = time.Now().Add(-2 * time.Hour) })
			},
		}.check,
		"storage": refusedEdit{
			safe: `{"storage":"file"}`, lossy: `{"storage":"memory"}`,
			reason: "delete_non_empty", override: deleteNonEmpty,
		}.check,
		"rename": refusedEdit{
			safe: `{"name":"NAME-new","max_messages":3}`, lossy: `{"name":"NAME-new","max_messages":2}`,
			reason: "do not fit",
		}.check,
	},
	addHazard: func(s *site) string {
		s.setStreamField("consumer_limits", `{"inactive_threshold":60000000000}`)
		return "nats-consumer-expires"
	},
	addDrift: func(s *site) { s.setStreamField("subjects", `["elsewhere"]`) },
	makeLossy: func(s *site) string {
		s.setStreamField("max_msgs_per_subject", "5")
		return "deletes the oldest messages"
	},
}

// editStream changes the work queue's stream.
func (s *site) editStream(change func(*stream)) {
	server := s.driver.(*natsDriver).server
	server.locked(func() { change(server.streams[s.name]) })
}

func (s *site) setStreamField(key, value string) {
	s.editStream(func(st *stream) { st.config = withField(s.t, st.config, key, value) })
}
