package kafkaprovider

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/types"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

// Write implements [lifecycle.Driver]. It returns true once the new Kafka topics are written, so that the state is
// saved even after an error.
func (rt *runtime) Write(ctx context.Context, client *kgo.Client, e edit, diags *diag.Diagnostics) (bool, error) {
	c := rt.changeOf(ctx, e)
	if e.GuardsTraffic() {
		if err := kafkaadmin.AwaitQuiet(ctx, client, c.RemovedTopics()); err != nil {
			return false, tfutil.ExplainArrivals("topic", c.name(), err)
		}
	}

	report, err := rt.recheck(ctx, client, c, diags)
	if err != nil || diags.HasError() {
		return false, err
	}
	written, err := kafkaadmin.Write(ctx, client, c.Change, report)
	if !written || e.Destroys {
		return false, err
	}
	c.warnOfShortfalls(report, diags) // a broker may have left since the plan
	e.Plan.shared().Retired = types.SetNull(types.StringType)
	// The attribute retired lists the Kafka topics that the resource no longer uses and has not deleted. Put the
	// removed topics there if they are kept, or if deleting them may have failed. The next refresh drops any that no
	// longer exist.
	if err != nil || !c.Deletes() {
		e.Plan.shared().Retired = tfutil.OptionalSet(c.RemovedTopics())
	}
	c.saveFormerGroups(ctx, diags)
	diags.Append(e.Private.SetKey(ctx, groupAssumedKey, nil)...)
	return true, err
}

// recheck repeats the plan's checks until they pass or time out. A literal name creates no dependency in Terraform, so
// another resource may still be writing a Kafka topic that this resource needs.
func (rt *runtime) recheck(
	ctx context.Context, client *kgo.Client, c change, diags *diag.Diagnostics,
) (kafkaadmin.Report, error) {
	for deadline := time.Now().Add(tfutil.FailureQueueWait); ; {
		var objections diag.Diagnostics
		report, err := rt.check(ctx, client, c, &objections, &objections)
		if err != nil || !objections.HasError() || time.Now().After(deadline) || sleep.For(ctx, 200*time.Millisecond) != nil {
			diags.Append(objections.Errors()...) // the plan has shown the warnings
			return report, err
		}
	}
}

func (c change) saveFormerGroups(ctx context.Context, diags *diag.Diagnostics) {
	groups := c.FormerGroups
	for _, s := range c.From.Sources {
		if !slices.ContainsFunc(c.To.Sources, func(next kafkaadmin.Source) bool { return next.Group == s.Group }) {
			groups = append(groups, s.Group)
		}
	}
	if len(groups) > 0 && !c.FailureQueue {
		text, _ := json.Marshal(slices.Compact(slices.Sorted(slices.Values(groups)))) // strings always encode
		diags.Append(c.edit.Private.SetKey(ctx, formerGroupsKey, text)...)
	}
}
