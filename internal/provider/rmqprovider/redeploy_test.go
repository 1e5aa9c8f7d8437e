package provider

import (
	"strings"
	"testing"
)

func TestRedeployWarning(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.provider + orders(`retry = { strategy = "republish" }`))
	expectNot(t, c.apply(), "must be redeployed")
	c.configure(strings.Replace(b.provider+orders(`retry = { strategy = "republish" }`), `, "2m"`, "", 1))
	expect(t, c.plan(), `Warning: Consumers of topic "orders" must be redeployed`, `"orders-hold-120s"`, "first, then apply")
}

func TestSQSRedeployWarning(t *testing.T) {
	b := setupSQS(t)
	c := b.commandLine(b.config(sqsOrders("")))
	expectNot(t, c.apply(), "must be redeployed")
	c.configure(b.config(strings.Replace(sqsOrders(""), "{ delays", "{ max_retries = 20, delays", 1)))
	expect(t, c.plan(), "must be redeployed", "expect 20 retries, and the queue allows 10", "Apply first")
}
