package command_test

import (
	"strings"
	"testing"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
)

func TestStatusOfQueueWithoutCapacity(t *testing.T) {
	for _, key := range []string{"x-max-length", "x-max-length-bytes"} {
		t.Run(key, func(t *testing.T) {
			args := deadLettersTo("jobs.dlq")
			args[key] = 0
			b := byName(t, map[string]amqp091.Table{"jobs": args, "jobs.dlq": nil})
			b.run("status", "jobs", "--vhost", b.vhost).exits(1).says("length limit of 0")
		})
	}
}

func TestStatusOfPolicyWithoutCapacity(t *testing.T) {
	b := byName(t, map[string]amqp091.Table{"jobs": deadLettersTo("jobs.dlq"), "jobs.dlq": nil})
	b.run("status", "jobs", "--vhost", b.vhost).exits(0)
	b.request("PUT", "policies", "none", map[string]any{
		"pattern": "^jobs$", "definition": map[string]any{"max-length": 0},
	})
	testkit.WaitFor(t, func() (bool, string) { // the statistics lag
		r := b.run("status", "jobs", "--vhost", b.vhost)
		return r.code == 1 && strings.Contains(r.out, "length limit of 0"), r.out
	})
}
