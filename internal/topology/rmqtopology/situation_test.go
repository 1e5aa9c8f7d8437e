package rmqtopology

import (
	"slices"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

func TestEffectsFitTheQueueAndTheVersion(t *testing.T) {
	t.Parallel()
	type args = topology.Arguments
	const v3, v4 = "3.10.8", "4.3.6"
	want := Queue{Name: "q", Type: Quorum, Arguments: args{ArgDeliveryLimit: int64(50)}}
	five := int64(5)

	for _, test := range []struct {
		kind         topology.QueueType
		version      string
		live, policy args
		key, says    string
	}{
		{Classic, v4, nil, nil, ArgDeliveryLimit, "redelivered forever"},
		{Quorum, v3, nil, nil, ArgDeliveryLimit, "redelivered forever"},
		{Quorum, v4, args{ArgDeadLetterExchange: ""}, nil, ArgDeliveryLimit, "dead-letters a message after 20"},
		{Quorum, v4, nil, args{"delivery-limit": int64(50)}, ArgDeliveryLimit, "while a policy sets"},
		{Quorum, v4, args{ArgDeliveryLimit: int64(-1)}, nil, ArgDeliveryLimit, "redelivered forever"},
		{Quorum, v3, args{ArgDeliveryLimit: int64(-1)}, nil, ArgDeliveryLimit, "deletes a requeued message"},
		{Stream, v4, nil, nil, ArgDeliveryLimit, "A stream has no such setting"},
		{Quorum, v4, args{ArgMessageTTL: five}, nil, ArgMessageTTL, "deletes messages after 5ms."},
		{Quorum, v4, args{ArgMessageTTL: five}, args{"dead-letter-exchange": "x"}, ArgMessageTTL, "dead-letters messages"},
		{Quorum, "", args{ArgMessageTTL: five}, nil, ArgMessageTTL, "unless a policy gives the queue a dead-letter exchange"},
		{Classic, v4, args{ArgMaxLength: five, ArgOverflow: "reject-publish-dlx"}, nil, ArgMaxLength, "refuses new ones"},
		{Quorum, v4, args{ArgMaxLength: five, ArgOverflow: "reject-publish-dlx"}, nil, ArgMaxLength, "deletes its oldest"},
		{Quorum, v3, args{ArgConsumerTimeout: five}, nil, ArgConsumerTimeout, "Messages are not affected"},
		{Quorum, v4, args{ArgDeadLetterExchange: "", ArgDeadLetterKey: "k"}, nil, ArgDeadLetterKey, "they are lost"},
	} {
		around := Surroundings{Version: test.version, Policies: []Policy{{Pattern: "q", Definition: test.policy}}}
		diffs := DiffQueue(want, LiveQueue{Name: "q", Type: test.kind, Arguments: test.live, Surroundings: around})

		at := slices.IndexFunc(diffs, func(d topology.Difference) bool { return d.Key == test.key })
		if at < 0 || !strings.Contains(diffs[at].Explanation, test.says) {
			t.Errorf("%+v: got %v", test, diffs)
		}
	}
}
