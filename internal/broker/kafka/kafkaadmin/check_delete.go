package kafkaadmin

import (
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// checkDeletion finds out whether Kafka would delete the topics that the change removes. A delete has no dry run.
func (c *checker) checkDeletion(ctx context.Context) error {
	names := slices.DeleteFunc(c.RemovedTopics(), func(name string) bool { return c.Live[name].Name == "" })
	if c.Applying || !c.Deletes() || len(names) == 0 {
		return nil
	}
	adm := kadm.NewClient(c.client)
	details, _ := adm.ListTopics(kadm.WithAuthorizedOps(ctx), names...) // without an answer, the apply finds out
	for _, name := range names {
		if allowed := details[name].AuthorizedOperations; len(allowed) > 0 && !slices.Contains(allowed, kadm.OpDelete) {
			c.ValidationDenied = writeError("deleting", name, "Delete", "", kerr.TopicAuthorizationFailed)
			return nil
		}
	}
	// No topic can have this name, and Kafka checks its setting before the name.
	if _, err := adm.DeleteTopic(ctx, names[0]+":trial"); errors.Is(err, kerr.TopicDeletionDisabled) {
		c.Addf(topology.ChangeConflicts,
			"Topic %q cannot be deleted, because Kafka has delete.topic.enable=false. Change that "+
				"setting, or keep the topic with a removed block.", names[0])
	}
	return nil
}

// checkReplacement has Kafka validate a topic that is created after its namesake is deleted. That needs another name,
// so only refusals that cannot depend on the name count.
func (c *checker) checkReplacement(ctx context.Context, q topology.KafkaQueue) {
	trial := q
	trial.Topic += "-trial"
	response, err := sendCreate(ctx, kadm.NewClient(c.client), trial, true)
	if errors.Is(err, kerr.InvalidReplicationFactor) || errors.Is(err, kerr.InvalidConfig) ||
		errors.Is(err, kerr.InvalidPartitions) {
		c.refuse(writeError("creating", q.Topic, "Create", response.ErrMessage, err))
	}
}
