package redisprovider_test

import "testing"

func TestOnlyNewTopicsGainWait(t *testing.T) {
	w := setup(t)
	const output = `output "waits" { value = join(",", [for name, topic in
	  { new = redeliver_redis_topic.new, old = redeliver_redis_topic.old } : join("+", concat([name],
	  [for role, rules in topic.permissions : role if length(regexall("[+]wait", rules)) > 0]))]) }
	`
	const want = `"new+operator+publisher,old"`
	w.do("xgroup create old redeliver 0 mkstream")

	w.Configure(topic("new"), topic("old"), importing("topic.old", "old"), output).Apply().Says(want)
	w.PlanIsEmpty()
	w.Configure(topic("new", `lease = "1m"`), topic("old", `lease = "1m"`), output).Apply().Says(want)
	w.Apply("-replace=redeliver_redis_topic.new", "-replace=redeliver_redis_topic.old").Says(want)
	w.PlanIsEmpty()
}
