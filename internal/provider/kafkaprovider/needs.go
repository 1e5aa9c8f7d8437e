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

// requireTopic objects to a missing Kafka topic with existing = true, unless another resource of the plan creates it.
func (rt *runtime) requireTopic(ctx context.Context, c change, name string, objections *diag.Diagnostics) {
	c.edit.Asker.Require(ctx, lifecycle.Prerequisite{
		IsPlanned: func() bool { return rt.plannedConfigs(c, name) != nil },
		Object: func(diags *diag.Diagnostics) {
			if len(c.From.Topics) == 0 && !c.Applying {
				rt.WarnOfMissingStore(name, diags)
				return
			}
			c.objectToMissing(name, "Create the Kafka topic first, correct name, or remove existing. "+
				"If another provider creates it, apply that first.", diags)
		},
		AsHazards: refusedRepairs,
	}, objections)
}

func (c change) objectToMissing(name, advice string, objections *diag.Diagnostics) {
	refusal := diag.NewErrorDiagnostic(fmt.Sprintf("Topic %q does not exist", name), c.deletionEffect(name)+advice)
	object(objections, topicKey(keyMissing, name), refusal)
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

const destroyHint = "\nIf this blocks a destroy, add -refresh=false."

// checkDependencies refuses a topic if a Kafka topic that it uses is missing, deletes records too early, or has too low
// a size limit.
func (rt *runtime) checkDependencies(
	ctx context.Context, client *kgo.Client, c change, diags, objections *diag.Diagnostics,
) error {
	s := *c.desired.spec
	live, err := kafkaadmin.ReadSettings(ctx, client, append(c.dependencies(), s.Topic)...)
	if err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(live)) {
		if rt.configsAfterApply(c, name, live) == nil {
			diags.AddWarning(fmt.Sprintf("The retention of topic %q was not checked", name),
				topology.Sentence(kafkaadmin.ConfigsDenied(name)))
		}
	}

	checkRetention := func() error {
		return s.CheckRetention(kafkatopology.RetentionOf(rt.configsAfterApply(c, s.Topic, live)))
	}
	isOpen := func() bool { return rt.plannedConfigs(c, s.Topic) == nil && checkRetention() != nil }
	c.edit.Asker.Ask(ctx, diags, isOpen, func(_ context.Context, diags *diag.Diagnostics) {
		title := fmt.Sprintf("Topic %q deletes messages before their last retry", s.Topic)
		tfutil.AddError(diags, title, checkRetention(), destroyHint)
	})

	for _, name := range c.dependencies() {
		rt.checkDependency(ctx, c, name, live, diags, objections)
	}
	return nil
}

// configsAfterApply returns a Kafka topic's planned configs, or else its live ones.
func (rt *runtime) configsAfterApply(c change, name string, live map[string]kafkatopology.Topic) map[string]string {
	if planned := rt.plannedConfigs(c, name); planned != nil {
		return planned
	}
	return live[name].Configs
}

// checkDependency checks one of [change.dependencies].
func (rt *runtime) checkDependency(
	ctx context.Context, c change, name string, live map[string]kafkatopology.Topic, diags, objections *diag.Diagnostics,
) {
	s, asker := *c.desired.spec, c.edit.Asker
	isPlanned := func(name string) bool { return rt.plannedConfigs(c, name) != nil }
	exists := func() bool { return live[name].Name != "" || isPlanned(name) }

	mayExist := asker.Require(ctx, lifecycle.Prerequisite{
		IsPlanned: exists,
		Object: func(diags *diag.Diagnostics) {
			cause := fmt.Errorf("topic %q uses it for failed messages; %w", s.Topic, lifecycle.ErrNoFailureQueue)
			c.objectToMissing(name, topology.Sentence(cause), diags)
		},
		AsHazards: refusedRepairs,
	}, objections)
	if !mayExist {
		return
	}

	subject := func() kafkatopology.Subject {
		queue := rt.afterApply(c, name, live)
		queue.Source.Configs = rt.configsAfterApply(c, s.Topic, live)
		return queue
	}
	problems := func() []string { return configProblems(subject(), s.AllowMessageLoss) }

	isOpen := func() bool {
		isFinal := isPlanned(name) && isPlanned(s.Topic)
		return !isFinal && (!exists() || len(problems()) > 0)
	}
	asker.Ask(ctx, diags, isOpen, func(_ context.Context, diags *diag.Diagnostics) {
		if lines := problems(); exists() && len(lines) > 0 {
			diags.AddError(fmt.Sprintf("Topic %q cannot keep the messages of topic %q", name, s.Topic),
				strings.Join(lines, "\n")+destroyHint)
		}
	})

	asker.ReportHazards(ctx, func(context.Context) ([]topology.Finding, bool) {
		isFinal := isPlanned(name)
		if !exists() || len(problems()) > 0 {
			return nil, isFinal
		}
		return rt.dependencyHazards(c, subject()), isFinal
	})
}

// configProblems describes each config that makes a hold, replay, dead-letter or parked queue lose or refuse the
// records that consumers copy to it.
func configProblems(queue kafkatopology.Subject, allowsLoss bool) (lines []string) {
	for _, r := range kafkatopology.Judge(queue).Risks {
		switch {
		case r.Refuses():
			lines = append(lines, r.String())
		case r.OptOut != "" && !allowsLoss:
			lines = append(lines, r.String()+" To keep the limit, set allow_message_loss = true on the topic too.")
		}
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
