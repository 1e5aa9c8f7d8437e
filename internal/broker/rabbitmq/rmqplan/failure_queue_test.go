package rmqplan

import (
	"fmt"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

func TestDrops(t *testing.T) {
	t.Parallel()
	type args = topology.Arguments
	const dead, drops = topology.RoleDeadLetter, "Warning[extra_arguments]: Dead-lettered or parked messages can be"
	const fourDays = int64(4 * 24 * 60 * 60 * 1000)
	for _, test := range []struct {
		role               topology.Role
		args               args
		acknowledged, want string
	}{
		{dead, args{"x-max-length": 1}, "", drops + "|dead-letter queue|x-max-length"},
		{dead, args{"x-message-ttl": fourDays - 1}, "", drops + "|dead-letter queue|x-message-ttl"},
		{dead, args{"x-message-ttl": fourDays}, "", ""},
		{topology.RoleParked, args{"x-message-ttl": fourDays}, "", ""},
		{dead, args{"x-max-length": 1, "x-message-ttl": fourDays}, "", drops + "|x-max-length"},
		{topology.RoleParked, args{"x-max-length-bytes": 1}, "", drops + "|parked queue|x-max-length-bytes = 1"},
		{dead, args{"x-max-length": 1}, WarningMessagesDropped, ""},
		{dead, args{"x-max-length": 1, "x-overflow": "reject-publish"}, "", ""},
		{dead, args{"x-message-ttl": 1, "x-dead-letter-exchange": "archive"}, "", ""},
		{dead, args{"x-queue-leader-locator": "balanced"}, "", ""},
		{topology.RoleWork, args{"x-max-length": 1}, "", ""},
	} {
		var r Resource
		r.Objects.Queues = []rmqtopology.Queue{{Role: test.role, Arguments: test.args}}
		expect(t, fmt.Sprint(test), r.checkDrops(Facts{}).Unacknowledged([]string{test.acknowledged}), test.want)
	}
}

func TestFailureQueue(t *testing.T) {
	t.Parallel()
	const needs = `Error: Topic "t" needs queue "dlq"|`
	limit, none := topology.Arguments{"x-max-length": int64(5)}, topology.Arguments{}
	same, plain := Fact[rmqtopology.Queue]{quorum(limit), true}, Fact[rmqtopology.Queue]{quorum(none), true}
	other := Fact[rmqtopology.Queue]{rmqtopology.Queue{Type: rmqtopology.Classic}, true}
	for _, test := range []struct {
		q    FailureQueue
		want string
	}{
		{FailureQueue{IsMissing: true}, needs + "does not exist|-target"},
		{FailureQueue{IsNew: true}, ""},
		{FailureQueue{IsNew: true, Live: other}, needs + `x-queue-type = "quorum"`},
		{FailureQueue{IsNew: true, Live: plain}, ""},
		{FailureQueue{IsNew: true, Planned: plain}, needs + "x-max-length = 5"},
		{FailureQueue{IsNew: true, Planned: same}, ""},
		{FailureQueue{IsRecreated: true, Live: same, Planned: plain}, needs + "x-max-length = 5"},
		{FailureQueue{IsRecreated: true, Live: plain, Planned: plain}, ""},
		{FailureQueue{IsUnbound: true, Live: same}, needs + "unbinds the queue"},
	} {
		test.q.Topic, test.q.Target.Name, test.q.Target.Arguments = "t", "dlq", same.Value.Arguments
		expect(t, fmt.Sprint(test), test.q.Check(), test.want)
	}
}
