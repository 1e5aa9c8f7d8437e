package loss_test

import (
	"context"
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// brokerGuards is what a broker supplies to the cases of guards.
type brokerGuards struct {
	// cases are those that only this broker has.
	cases guardCases
	// topicConfig and deadConfig have further settings of a topic and of its dead-letter queue.
	topicConfig, deadConfig string
	// addHazard puts the topic's messages at risk in a way that no apply repairs. It returns the hazard's rule.
	addHazard func(*site) string
	// addDrift changes something that the manifest states.
	addDrift func(*site)
	// makeLossy makes the work queue drop messages, and returns the reason for which a replay refuses it. It may be nil.
	makeLossy func(*site) string
}

func guardsOf(brokerName string) brokerGuards {
	return map[string]brokerGuards{
		rmqtopology.Name: rabbitMQGuards, sqstopology.Name: sqsGuards, kafkatopology.Name: kafkaGuards,
		natstopology.Name: natsGuards, redistopology.Name: redisGuards,
	}[brokerName]
}

// Each case checks a refusal, the nearest case that must pass, and the setting that overrides the refusal.
func TestGuards(t *testing.T) {
	// Only the subtests are parallel, because their programs would starve the consumers of other tests.
	for _, b := range brokers {
		t.Run(b.name, func(t *testing.T) {
			t.Parallel()
			guards := guardsOf(b.name)
			cases := guardCases{
				"strict":   strictFailsOnAHazard,
				"discards": topicNeedsADeadLetterQueue,
				"one-name": planRefusesTwoResourcesWithOneName,
				"accepted": deleteNonEmptyAllowsADestroy,
				"in-use":   planKeepsADeadLetterQueueInUse,
				"verify":   verifyFailsOnHazardsAndDrift,
				"replaced": replacementNeedsDeleteNonEmpty,
				"missing":  topicNeedsAnExistingDeadLetterQueue,
				"edited":   editedManifestIsRefused,
			}
			// RabbitMQ takes five seconds to report a count, and status fails until then.
			if b.name != rmqtopology.Name {
				cases["dead-letters"] = deadLettersFailStatusAndNeedAConfirmedPurge
			}
			if guards.makeLossy != nil {
				cases["lossy-target"] = transfersRefuseALossyTarget
			}

			maps.Copy(cases, guards.cases)
			cases.run(t, b, guards)
		})
	}
}

// On Kafka and Redis, an apply repeats its checks for ten seconds before it refuses. These cases therefore run beside
// the other tests.
func TestGuardsOfAnApply(t *testing.T) {
	t.Parallel()
	for _, b := range brokers {
		t.Run(b.name, func(t *testing.T) {
			t.Parallel()
			cases := guardCases{"exists": createRefusesAnExistingQueue, "destroy": destroyNeedsDeleteNonEmpty}
			if b.name != rmqtopology.Name {
				cases["arriving"] = destroyNeedsStoppedPublishers
			}
			if b.name == redistopology.Name {
				cases["other-group"] = redisDestroyKeepsOtherGroups
				cases["catching-up"] = redisDestroyNoticesALateConsumer
			}
			if b.name == sqstopology.Name {
				cases["retention-in-flight"] = sqsRetentionNeedsADrainedQueue
				cases["rename"] = sqsRenameNeedsADrainingQueue
				cases["retired-dead-letters"] = replayReportsARetiredDeadLetterQueue
				cases["renamed-topic"] = replayReportsARenamedTopic
			}
			cases.run(t, b, guardsOf(b.name))
		})
	}
}

func strictFailsOnAHazard(s *site) {
	work, _ := s.createTopic()
	work.providerConfig = s.merge(s.providerConfig, `{"strict":true}`)
	work.mustPlan()

	rule := s.guards.addHazard(s)
	s.expectRefusal(work.tryPlan(), "because the provider is strict")
	work.mustPlan(fmt.Sprintf(`{"acknowledge_warnings":[%q]}`, rule))

	work.providerConfig = s.providerConfig
	tftest.Expect(s.t, work.mustPlan(), rule)
}

func topicNeedsADeadLetterQueue(s *site) {
	work := s.declare("topic", loneTopicConfig)
	s.expectRefusal(work.tryPlan(`{"allow_message_loss":null}`), "allow_message_loss")
	work.mustPlan()
}

func topicNeedsAnExistingDeadLetterQueue(s *site) {
	work, _ := s.createTopic()
	other := s.create("dead_letter_queue", s.guards.deadConfig, `{"topic":"NAME-other"}`).text("name")
	missing := strings.Replace(other, "other", "absent", 1)

	work.mustPlan(fmt.Sprintf(`{"dead_letter_queue":%q}`, other))
	s.expectRefusal(work.tryPlan(fmt.Sprintf(`{"dead_letter_queue":%q}`, missing)), "absent")
}

func createRefusesAnExistingQueue(s *site) {
	neighbour := s.create("dead_letter_queue", `{"topic":"NAME-other"}`)
	second := s.declare("dead_letter_queue", failureQueueConfig)
	earlyPlan, err := second.planIn(second.newProvider())
	testkit.Must(s.t, err)

	s.create("dead_letter_queue", failureQueueConfig)
	s.expectRefusal(second.tryPlanBeside(neighbour), "already exists")
	s.expectRefusal(second.apply(second.newProvider(), second.config, earlyPlan), "already exists")

	if canAdopt := s.broker == rmqtopology.Name || s.broker == sqstopology.Name; canAdopt {
		second.mustApply(`{"adopt_existing":true}`)
	}
}

func planRefusesTwoResourcesWithOneName(s *site) {
	server := s.declare("topic").newProvider()
	plan := func(name string) error {
		_, err := s.declare("topic", loneTopicConfig).planIn(server, fmt.Sprintf(`{"name":%q}`, name))
		return err
	}

	testkit.Must(s.t, plan("NAME"))
	testkit.Must(s.t, plan("NAME-other"))
	s.expectRefusal(plan("NAME"), "Two resources")
}

func destroyNeedsDeleteNonEmpty(s *site) {
	work, _ := s.createTopic()
	testkit.Must(s.t, work.planDestroy())
	s.publish("ack 1")

	planErr, applyErr := work.destroy()
	s.expectRefusal(planErr, "delete_non_empty")
	s.expectRefusal(applyErr, "delete_non_empty")
	s.expect(s.work, "ack 1")
}

func slowAck(context.Context, *redeliver.Message) redeliver.Outcome {
	time.Sleep(200 * time.Millisecond)
	return redeliver.Ack()
}

func destroyNeedsStoppedPublishers(s *site) {
	work, _ := s.createTopic()
	c := s.run(s.open(redeliver.HandlerFunc(slowAck)))
	publisher, err := s.openPublisher()
	testkit.Must(s.t, err)
	defer publisher.Close()

	sent := 0
	send := func(ctx context.Context) error {
		sent++
		return publisher.Publish(ctx, redeliver.Outgoing{Body: []byte("ack")})
	}
	flow := testkit.StartFlow(s.t, send, func(context.Context) error { return nil })
	_, applyErr := work.destroy()
	s.expectRefusal(applyErr, "still gets messages")

	flow.StopAndExpectAll()
	c.await(sent, acked)
	c.stop()
	work.mustDestroy()
}

// The group has read nothing when the destroy begins, and has no backlog soon after.
func redisDestroyNoticesALateConsumer(s *site) {
	work, _ := s.createTopic()
	publisher, err := s.openPublisher()
	testkit.Must(s.t, err)
	defer publisher.Close()

	send := func(ctx context.Context) error {
		return publisher.Publish(ctx, redeliver.Outgoing{Body: []byte("ack")})
	}
	flow := testkit.StartFlow(s.t, send, func(context.Context) error { return nil })

	applyErr := make(chan error, 1)
	go func() {
		_, err := work.destroy()
		applyErr <- err
	}()

	time.Sleep(2 * time.Second) // the apply gives no sign that it waits for the backlog
	c := s.run(s.open(redeliver.HandlerFunc(slowAck)))
	s.expectRefusal(<-applyErr, "still gets messages")

	flow.StopAndExpectAll()
	c.stop()
}

func deleteNonEmptyAllowsADestroy(s *site) {
	work, _ := s.createTopic(deleteNonEmpty)
	s.publish("ack 1")
	work.mustDestroy()
}

func replacementNeedsDeleteNonEmpty(s *site) {
	work, _ := s.createTopic()
	testkit.Must(s.t, work.tryPlanReplacement())

	s.publish("ack 1")
	s.expectRefusal(work.tryPlanReplacement(), "delete_non_empty")
	testkit.Must(s.t, work.tryPlanReplacement(deleteNonEmpty))
}

func planKeepsADeadLetterQueueInUse(s *site) {
	work, dead := s.createTopic()

	server := work.newProvider()
	testkit.Must(s.t, errorOf(work.plan(server, "null").Diagnostics))
	testkit.Must(s.t, errorOf(dead.plan(server, "null").Diagnostics))

	server = work.newProvider()
	_, err := work.planIn(server)
	testkit.Must(s.t, err)
	s.expectRefusal(errorOf(dead.plan(server, "null").Diagnostics), s.dead.Name)
}

// refusedEdit is an edit of a topic that has a backlog. Its fields are changes to the configuration.
type refusedEdit struct {
	// before applies from the start.
	before string
	// safe must pass, and lossy must fail for this reason.
	safe, lossy, reason string
	// override lets lossy pass. It is empty if no setting does.
	override string
	// fill replaces the default backlog of three messages.
	fill func(*site)
}

func (e refusedEdit) check(s *site) {
	work, _ := s.createTopic(e.before)
	if e.fill != nil {
		e.fill(s)
	} else {
		s.publish("ack 1", "ack 2", "ack 3")
	}

	s.expectRefusal(work.tryPlan(e.lossy), e.reason)
	work.mustPlan(e.safe)
	if e.override != "" {
		work.mustPlan(e.lossy, e.override)
	}
}
