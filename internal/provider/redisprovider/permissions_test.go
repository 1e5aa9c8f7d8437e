package redisprovider_test

import "testing"

func TestEveryTopicGainsWait(t *testing.T) {
	w := setup(t)
	const output = `output "waits" { value = join(",", [for name, topic in
	  { new = redeliver_redis_topic.new, old = redeliver_redis_topic.old } : join("+", concat([name],
	  [for role, rules in topic.permissions : role if length(regexall("[+]wait", rules)) > 0]))]) }
	`
	w.do("xgroup create old redeliver 0 mkstream")

	w.Configure(topic("new"), topic("old"), importing("topic.old", "old"), output).Apply().
		Says(`"new+operator+publisher,old+operator+publisher"`)
	w.PlanIsEmpty()
}
