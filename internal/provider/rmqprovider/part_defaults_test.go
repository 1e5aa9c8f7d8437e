package rmqprovider

import (
	"testing"

	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/rmqprovider/rmqconfig"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
)

func TestIdentityDefaults(t *testing.T) {
	t.Parallel()
	text, unknown, null := types.StringValue, types.StringUnknown(), types.StringNull()
	model := func(vhost, convention, group types.String) *partModel {
		return &partModel{VHost: vhost, Convention: convention, ConsumerGroup: group}
	}
	for name, test := range map[string]struct {
		vhost, convention, group types.String // the provider's
		config, state            *partModel
		want                     *partModel
	}{
		"configured": {
			text("p"), text("shove"), text("g"), model(text("a"), text("acemq"), null), nil, model(text("a"), text("acemq"), null),
		},
		"the provider's defaults": {
			text("p"), text("shove"), text("g"), model(null, null, null), nil, model(text("p"), text("shove"), text("g")),
		},
		"a group only where the convention has them": {
			text("p"), text("redeliver"), text("g"), model(null, null, null), nil, model(text("p"), text("redeliver"), null),
		},
		"unknown without a state": {
			unknown, unknown, unknown, model(null, null, null), nil, model(unknown, unknown, unknown),
		},
		"the state's while the provider's are unknown": {
			unknown, unknown, unknown, model(null, null, null), model(text("s"), text("shove"), null), model(text("s"), text("shove"), null),
		},
		"another default than the state's": {
			text("p"), text("redeliver"), null, model(null, null, null), model(text("s"), text("shove"), text("g")), model(text("p"), text("redeliver"), null),
		},
		"unknown in the configuration": {
			text("p"), text("shove"), null, model(unknown, null, null), model(text("s"), text("shove"), null), model(unknown, text("shove"), null),
		},
	} {
		rt := rmqconfig.NewRuntime(tfutil.NewRun(test.convention, test.group))
		rt.DefaultVHost = test.vhost
		vhost, convention, group := resolveIdentity(rt, test.config, test.state)
		if !vhost.Equal(test.want.VHost) || !convention.Equal(test.want.Convention) || !group.Equal(test.want.ConsumerGroup) {
			t.Errorf("%s: %s, %s, %s", name, vhost, convention, group)
		}
	}
}
