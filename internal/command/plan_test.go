package command_test

import (
	"strings"
	"testing"
)

func TestPlanSummary(t *testing.T) {
	const plan = `{"format_version": "1.2", "errored": false, "resource_changes": [{
  "address": "redeliver_rabbitmq_user.a", "mode": "managed", "type": "redeliver_rabbitmq_user",
  "change": {"actions": ["delete"], "before": {"name": "shop"}}
}]}`
	b := offline(t)
	b.write("plan.json", []byte(plan))

	b.run("plan", "summary", "plan.json").exits(0).says("deletes user shop.", "Warnings are not")
	b.runWith(plan, "plan", "summary", "--format", "markdown", "-").exits(0).says("deletes user `shop`.")
	b.run("plan", "summary", "plan.json", "--output", "json").exits(0).says(`"action": "delete"`)
	b.run("plan", "summary", "plan.json", "--format", "json").exits(0).says(`"topics": []`)

	b.runWith(strings.Replace(plan, "false", "true", 1), "plan", "summary", "-").exits(1).says("The plan failed")
	b.runWith("", "plan", "summary", "-").exits(2).says("the input is empty")
	b.run("plan", "summary", "plan.json", "-f", "markdown", "-o", "json").exits(2).says("contradicts")
	b.run("plan", "summary").exits(2).says("needs one plan")
}
