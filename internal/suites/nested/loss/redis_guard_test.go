package loss_test

import (
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
)

var redisGuards = brokerGuards{
	cases: guardCases{
		"retired-dead-letters": replayReportsARetiredDeadLetterQueue,
		"renamed-topic":        replayReportsARenamedTopic,
		"page":                 pageIsReadOnlyByDefault,
	},
	addHazard: func(s *site) string {
		conn, group := s.driver.(*redisDriver).conn, s.work.Redis.Group
		testkit.Must(s.t, conn.XGroupDestroy(s.t.Context(), s.name, group).Err())
		testkit.Must(s.t, conn.XGroupCreate(s.t.Context(), s.name, group, "99999999999999-0").Err())
		return "redis-group-skips"
	},
	addDrift: func(s *site) { s.driver.(*redisDriver).server.Del(s.dead.Redis.Stream) },
	makeLossy: func(s *site) string {
		s.driver.(*redisDriver).server.SetTTL(s.name, time.Hour)
		return "expires with all its messages"
	},
}

func redisDestroyKeepsOtherGroups(s *site) {
	work := s.create("topic", loneTopicConfig)
	testkit.Must(s.t, work.planDestroy())

	testkit.Must(s.t, s.driver.(*redisDriver).conn.XGroupCreate(s.t.Context(), s.name, "other", "0-0").Err())
	planErr, applyErr := work.destroy()
	s.expectRefusal(planErr, "has other groups")
	s.expectRefusal(applyErr, "has other groups")
}
