package kafkaprovider

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/lifecycle"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
)

// This file checks a topic resource's dependencies: the Kafka topics that its consumers use, which may belong to other
// resources or configurations.

func (rt *runtime) recordPlannedConfigs(queues []topology.KafkaQueue) {
	rt.mu.Lock()
	defer rt.mu.Unlock()
	for _, q := range queues {
		if !q.Existing {
			rt.configsByTopic[q.Topic] = q.Configs
		}
	}
}

// plannedConfigs returns the configs that the plan gives a Kafka topic, or nil if the plan has no such topic. During an
// apply it also returns nil for the topics of other resources, so that the caller uses their live configs.
func (rt *runtime) plannedConfigs(c change, name string) map[string]string {
	for _, q := range c.To.Topics {
		if q.Topic == name && !q.Existing {
			return q.Configs
		}
	}
	if c.Applying {
		return nil
	}
	rt.mu.Lock()
	defer rt.mu.Unlock()
	return rt.configsByTopic[name]
}

// await reports whether a condition becomes true while Terraform plans other resources. Terraform plans each resource
// again during an apply. In that plan await returns true, because the write then checks the condition.
func (rt *runtime) await(ctx context.Context, c change, condition func() bool) bool {
	if c.Applying {
		return condition()
	}
	return rt.Claims.Await(ctx, func() bool { return condition() || rt.Applying.Load() })
}

// dependencies lists the Kafka topics that a topic's consumers use besides the work topic.
func (c change) dependencies() (names []string) {
	s := c.desired.spec
	if s == nil || c.edit.Destroys {
		return nil
	}
	for _, source := range c.To.Sources[1:] {
		names = append(names, source.Topic)
	}
	return slices.DeleteFunc(append(names, s.DeadLetterQueue, s.ParkedQueue), func(name string) bool { return name == "" })
}

// checkDependencies refuses a topic if a Kafka topic that it uses is missing, deletes records too early, or has too low
// a size limit.
func (rt *runtime) checkDependencies(
	ctx context.Context, client *kgo.Client, c change, diags, objections *diag.Diagnostics,
) error {
	const destroyHint = "\nIf this blocks a destroy, add -refresh=false."
	s := *c.desired.spec
	live, err := kafkaadmin.ReadSettings(ctx, client, append(c.dependencies(), s.Topic)...)
	if err != nil {
		return err
	}
	configs := func(name string) map[string]string {
		if planned := rt.plannedConfigs(c, name); planned != nil {
			return planned
		}
		return live[name].Configs
	}
	for _, name := range slices.Sorted(maps.Keys(live)) {
		if configs(name) == nil {
			diags.AddWarning(fmt.Sprintf("The retention of topic %q was not checked", name),
				tfutil.Sentence(kafkaadmin.ConfigsDenied(name)))
		}
	}
	checkRetention := func() error { return s.CheckRetention(kafkatopology.RetentionOf(configs(s.Topic))) }
	if !rt.await(ctx, c, func() bool { return checkRetention() == nil }) {
		tfutil.AddError(diags, fmt.Sprintf("Topic %q deletes messages before their last retry", s.Topic),
			checkRetention(), destroyHint)
	}
	for _, name := range c.dependencies() {
		problems := func() []string { return configProblems(s, name, configs(name), configs(s.Topic)) }
		if !rt.await(ctx, c, func() bool { return live[name].Name != "" || configs(name) != nil }) {
			tfutil.AddError(objections, fmt.Sprintf("Topic %q does not exist", name),
				fmt.Errorf("topic %q uses it for failed messages; %w", s.Topic, lifecycle.ErrNoFailureQueue))
		} else if !rt.await(ctx, c, func() bool { return len(problems()) == 0 }) {
			diags.AddError(fmt.Sprintf("Topic %q cannot keep the messages of topic %q", name, s.Topic),
				strings.Join(problems(), "\n")+destroyHint)
		} else if len(kafkatopology.Losses(configs(name))) > 0 && !s.Queue().AcceptsSizeLimits {
			diags.AddWarning(fmt.Sprintf("Topic %q has retention.bytes", name), fmt.Sprintf("redeliver verify reports "+
				"that as drift. To accept the limit, add %q to acknowledge_warnings.", warningSizeLimit))
		}
	}
	return nil
}

// configProblems describes each config that makes a hold, replay, dead-letter or parked queue lose or refuse the
// records that consumers copy to it.
func configProblems(s kafkatopology.Spec, name string, configs, workConfigs map[string]string) (lines []string) {
	if d, isTooSmall := kafkatopology.TooSmall(configs, workConfigs); isTooSmall {
		lines = append(lines, fmt.Sprintf("It accepts %s bytes and the work topic %s, so a large record would be stuck. "+
			"Set max_message_bytes = %[2]s on its resource.", d.Live, d.Want))
	}
	ladder := kafkatopology.Ladder{Identity: s.Identity, Delays: s.Ladder}.Queues()
	tier := slices.IndexFunc(ladder, func(q topology.KafkaQueue) bool { return q.Topic == name })
	for _, d := range kafkatopology.Losses(configs) {
		line := fmt.Sprintf("It has %s=%s. %s Set that config to %s", d.Key, d.Live, d.Explanation, d.Want)
		if d.Key != kafkatopology.RetentionBytes || tier >= 0 {
			lines = append(lines, line+".")
		} else if !s.AllowMessageLoss {
			lines = append(lines, line+", or set allow_message_loss = true on the topic too.")
		}
	}
	switch retention := kafkatopology.RetentionOf(configs); {
	case retention == 0:
	case tier >= 0 && s.Ladder[tier] > topology.MaxWaitAge(retention):
		lines = append(lines, fmt.Sprintf("It deletes records after %s, and a retry waits there for %s. Raise its retention.",
			topology.FormatDuration(retention), topology.FormatDuration(s.Ladder[tier])))
	case tier < 0 && !s.AllowMessageLoss:
		lines = append(lines, fmt.Sprintf("It deletes unread records after %s. Remove its retention, or set "+
			"allow_message_loss = true on the topic too.", topology.FormatDuration(retention)))
	}
	return lines
}

// warnIfStillUsed warns if a dead-letter or parked queue is destroyed while its topic is outside this state.
func (rt *runtime) warnIfStillUsed(ctx context.Context, client *kgo.Client, c change, diags *diag.Diagnostics) {
	topic := c.desired.parentTopic.Topic
	// Ignore a read error: a user without access to the topic just gets no warning.
	if live, _ := kafkaadmin.ReadSettings(ctx, client, topic); len(live) > 0 {
		rt.WarnOfUnmanagedTopic(ctx, c.name(), topic, readerKey(topic), diags)
	}
}

// readerKey returns the key under which the provider records, during one plan or apply, that some topic resource
// consumes from the given Kafka topic.
func readerKey(topic string) string { return "reader of " + topic }
