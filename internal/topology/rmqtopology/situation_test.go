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
		key, ends    string
	}{
		{Classic, v4, nil, nil, ArgDeliveryLimit, "redelivered forever"},
		{Quorum, v3, nil, nil, ArgDeliveryLimit, "redelivered forever"},
		{Quorum, v4, args{ArgDeadLetterExchange: ""}, nil, ArgDeliveryLimit, "instead of 50, a message is dead-lettered"},
		{Quorum, v4, nil, args{"delivery-limit": int64(50)}, ArgDeliveryLimit, "while that policy applies"},
		{Quorum, v4, args{ArgDeliveryLimit: int64(-1)}, nil, ArgDeliveryLimit, "redelivered forever"},
		{Quorum, v3, args{ArgDeliveryLimit: int64(-1)}, nil, ArgDeliveryLimit, "no dead-letter exchange"},
		{Stream, v4, nil, nil, ArgDeliveryLimit, "a stream has no such setting"},
		{Quorum, v4, args{ArgMessageTTL: five}, nil, ArgMessageTTL, "because the queue has no dead-letter exchange"},
		{Quorum, v4, args{ArgMessageTTL: five}, args{"dead-letter-exchange": "x"}, ArgMessageTTL, "are dead-lettered"},
		{Quorum, "", args{ArgMessageTTL: five}, nil, ArgMessageTTL, "if the queue has no dead-letter exchange"},
		{Classic, v4, args{ArgMaxLength: five, ArgOverflow: "reject-publish-dlx"}, nil, ArgMaxLength, "new messages"},
		{Quorum, v4, args{ArgMaxLength: five, ArgOverflow: "reject-publish-dlx"}, nil, ArgMaxLength, "dead-letter exchange"},
		{Quorum, v3, args{ArgConsumerTimeout: five}, nil, ArgConsumerTimeout, "messages are not affected"},
		{Quorum, v4, args{ArgDeadLetterExchange: "", ArgDeadLetterKey: "k"}, nil, ArgDeadLetterKey, "they are lost"},
	} {
		around := Surroundings{Version: test.version, Policies: []Policy{{Pattern: "q", Definition: test.policy}}}
		diffs := DiffQueue(want, LiveQueue{Name: "q", Type: test.kind, Arguments: test.live, Surroundings: around})

		at := slices.IndexFunc(diffs, func(d topology.Difference) bool { return d.Key == test.key })
		if at < 0 || !strings.HasSuffix(diffs[at].Explanation, test.ends) {
			t.Errorf("%+v: got %v", test, diffs)
		}
	}
}
