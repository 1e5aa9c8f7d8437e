package rmqprovider

import (
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/rmqprovider/rmqconfig"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
)

var (
	topicIdentity = tfutil.IdentityForm{
		Segments: []tfutil.IdentityPart{rmqconfig.VHostPart, {Name: "name", Description: "The topic's name."}},
		Params:   tfutil.TopicIdentityParams,
	}
	ladderIdentity = tfutil.IdentityForm{
		Segments: []tfutil.IdentityPart{rmqconfig.VHostPart, {Name: "topic", Description: "The topic's name."}},
		Params:   tfutil.TopicIdentityParams,
	}
	failureQueueIdentity = tfutil.IdentityForm{
		Segments: ladderIdentity.Segments,
		Params: append(slices.Clone(tfutil.TopicIdentityParams), tfutil.IdentityPart{
			Name:        "name",
			Description: "The queue's name, if it differs from the name that the convention derives from the topic.",
		}),
	}
	exchangeIdentity = tfutil.IdentityForm{
		Segments: []tfutil.IdentityPart{rmqconfig.VHostPart, {Name: "name", Description: "The exchange's name."}},
	}
	bindingIdentity = tfutil.IdentityForm{
		Segments: []tfutil.IdentityPart{
			rmqconfig.VHostPart,
			{Name: "source", Description: "The source exchange."},
			{Name: "destination_type", Description: "The destination's type: " +
				"queue or exchange."},
			{Name: "destination", Description: "The destination queue or exchange."},
		},
		Params: []tfutil.IdentityPart{{Name: "routing_key", Description: "The routing key. Defaults to an empty key."}, {Name: "arguments", Description: "The binding's arguments, as a JSON object. Defaults to none."}},
	}
)
