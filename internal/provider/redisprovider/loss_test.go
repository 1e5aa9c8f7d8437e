package redisprovider_test

import (
	"fmt"
	"testing"
)

func TestLossesFailThePlan(t *testing.T) {
	w := setup(t)
	w.publish("log")
	const end = `start_at = "end"`
	w.Configure(dlq(), topic("removed"), topic("forced"), topic("shared", accept), topic("groupless"), topic("gone", onLog),
		topic("gap", onLog, end), topic("log", onLog)).Apply()
	w.publish("{orders}-dlq", "forced", "groupless")
	// After this XDEL the group's lag is unknown.
	w.do("XADD removed 1 a b", "XADD removed 2 a b", "XADD removed 3 a b", "XDEL removed 2", "XGROUP CREATE shared theirs 0", "XGROUP DESTROY groupless redeliver")
	w.handles("log", "log", 1)
	w.Configure(topic("forced"), topic("gap", onLog, end), topic("log")).
		PlanFails("-replace=redeliver_redis_topic.forced", "-replace=redeliver_redis_topic.gap").Says(
		`"{orders}-dlq" holds 1 message`, `"removed" has messages: 2 unread`, `"forced" has messages: 1 unread`,
		`deleted with it: "theirs"`, `"groupless" holds 1 message`,
		`Group "gone" of stream "log" has messages`, `"gap" would skip`, `consumers trim stream "log"`)
}

func TestADrainedQueueGetsOtherAdvice(t *testing.T) {
	w := setup(t)
	w.publish("log")
	const replace = "-replace=redeliver_redis_topic.gap"
	gap := topic("gap", onLog, `start_at = "end"`)
	w.Configure(gap, topic("log", onLog)).Apply()
	w.handles("log", "log", 1)
	w.Configure(gap, topic("log")).PlanFails(replace).
		Says("Keep existing_stream, or set", `Set start_at = "first", or set`).Omits("Drain")
	w.Configure(topic("gap", onLog, `start_at = "first"`), topic("log", onLog)).Apply(replace)
	w.Configure(topic("gap", onLog), topic("log", accept)).Apply()
}

func TestApplyChecksAgain(t *testing.T) {
	w := setup(t)
	w.do("XGROUP CREATE log theirs 0 MKSTREAM")
	w.Configure(topic("removed"), topic("busy"), topic("shared", accept), topic("gone", onLog)).Apply()
	w.Configure(topic("busy", `group = "new"`), topic("late")).Run(true, "plan", "-out=saved")
	w.publish("removed", "busy", "log", "late")
	w.do("XGROUP CREATE shared theirs 0")
	w.Run(false, "apply", "saved").Says(`"removed" has messages`, `"log" has messages`, "has other groups", `Stream "late" with 1 message`)
	w.holds(map[string]int64{"removed": 1, "busy": 1, "log": 1, "late": 1, "shared": 0})
}

func TestAcceptedLosses(t *testing.T) {
	w := setup(t)
	w.Configure(topic("a"), topic("b")).Apply()
	w.publish("a", "b", "b")
	w.receives("b", "redeliver", 2)
	w.Run(true, "taint", "redeliver_redis_topic.a")
	w.PlanFails().Says(`"a" has messages`).Omits("already exists")
	w.Run(true, "untaint", "redeliver_redis_topic.a")
	w.Configure(topic("a", accept), topic("b", `group = "new"`, accept)).Apply("-replace=redeliver_redis_topic.a")
	w.holds(map[string]int64{"a": 0, "b": 2})
	w.receives("b", "new", 0)
	w.Apply("-destroy")
	w.holds(nil)
}

func TestSafeChangesKeepMessages(t *testing.T) {
	w := setup(t)
	w.Configure(topic("a"), topic("b")).Apply()
	w.publish("a", "b")
	w.receives("a", "redeliver", 1)
	w.handles("b", "redeliver", 1)
	w.publish("a")
	w.Configure(topic("a", `existing_stream = "a"`), topic("b", `group = "new"`)).Apply().Says("0 added, 2 changed, 0 destroyed")
	w.PlanIsEmpty()
	w.Configure(topic("a"), topic("b", `group = "new"`)).Apply().Says("0 added, 1 changed, 0 destroyed", "becomes the topic's own")
	w.publish("b")
	w.holds(map[string]int64{"a": 2, "b": 2})
	w.hasGroups("b", "new")
	w.receives("a", "redeliver", 1)
	w.receives("b", "new", 1)
}

func TestDeadLetterQueueInUseStays(t *testing.T) {
	w := setup(t)
	spelled := block("topic", "orders", `name = "orders"`, `dead_letter_queue = "{orders}-dlq"`, "retry = { max_retries = 0 }")
	w.Configure(spelled).PlanFails().Says(`Stream "{orders}-dlq" does not exist`, "no stream has that key")
	w.holds(nil)
	w.Configure(dlq(), orders()).Apply()
	w.Configure(spelled).PlanFails().Says(`Stream "{orders}-dlq" is still in use`)
	w.Configure(dlq(`name = "failed"`, accept), spelled).PlanFails().Says(`Stream "{orders}-dlq" is still in use`)
	w.Configure(dlq(`name = "failed"`, accept), orders()).Apply()
	w.holds(map[string]int64{"orders": 0, "failed": 0})
	w.Configure("removed {\nfrom = redeliver_redis_topic.orders\nlifecycle { destroy = false }\n}", dlq(`name = "failed"`)).Apply()
	w.Configure().Run(true, "plan").Says(`Stream "failed" may still be in use`)
}

func TestDestroyWarnsOfTheWrongDatabase(t *testing.T) {
	w := setup(t)
	w.Configure(topic("a")).Apply()
	w.Provider = fmt.Sprintf(`redis = { url = "%s/1" }`, w.server.URL())
	w.Configure(topic("a")).Run(true, "plan", "-destroy").Says(`Stream "a" is already gone`, "check the server and the database")
}

func TestRemovingATopicInUseWarns(t *testing.T) {
	w := setup(t)
	w.Configure(topic("idle"), topic("busy", `group = "g"`)).Apply()
	w.publish("busy")
	w.handles("busy", "g", 1)
	w.Configure().Run(true, "plan").Says(`"busy" is in use`).Omits(`"idle" is in use`)
}
