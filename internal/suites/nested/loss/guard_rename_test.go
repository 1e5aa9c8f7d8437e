package loss_test

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
)

// printedReplay matches the command that a note recommends. Its words are plain or in single quotes.
var (
	printedReplay = regexp.MustCompile(`(?m)run: redeliver (dlq replay .*)$`)
	printedDryRun = regexp.MustCompile(`(?m)redeliver dlq replay .* --dry-run$`)
	shellWord     = regexp.MustCompile(`'[^']*'|\S+`)
)

// expectLeftBehind checks that a replay of all topics fails until the command that it prints has run. The work queue
// must then have these messages.
func (s *site) expectLeftBehind(oldName string, bodies ...string) {
	s.t.Helper()
	const replayAll = "dlq replay --all-topics manifest.json --yes"
	c := s.command()
	c.expectExit(1, replayAll, oldName, "rename")

	// The printed command has no filter, so it must not write after a narrower selection.
	for _, narrower := range []string{replayAll + " --limit 1", replayAll + " --search nothing"} {
		if output, _ := c.try(strings.Fields(narrower)...); !printedDryRun.MatchString(output) {
			s.t.Errorf("%s advises no dry run:\n%s", narrower, output)
		}
	}

	output, _ := c.try(strings.Fields(replayAll)...)
	var args []string
	for _, word := range shellWord.FindAllString(printedReplay.FindStringSubmatch(output)[1], -1) {
		args = append(args, strings.Trim(word, "'"))
	}
	c.run(args...)

	s.expect(s.work, bodies...)
	c.expectExit(0, replayAll)
}

func replayReportsARetiredDeadLetterQueue(s *site) {
	work, dead := s.createTopic()
	s.deadLetter("reject 1")
	oldName := s.dead.Name

	dead.mustApply(`{"topic":"NAME-new"}`)
	work.mustApply(fmt.Sprintf(`{"dead_letter_queue":%q}`, dead.text("name")))
	s.useManifestOf(work)
	s.deadLetter("reject 2")
	s.expectLeftBehind(oldName, "reject 1", "reject 2")
}

func replayReportsARenamedTopic(s *site) {
	work, _ := s.createTopic()
	s.deadLetter("reject 1")
	s.expect(s.work)

	work.mustApply(`{"name":"NAME-between"}`)
	work.mustApply(`{"name":"NAME-new"}`)
	if d, isSQS := s.driver.(*sqsDriver); isSQS {
		d.refuse(s.work, refuseMissing) // the user deletes the retired queue
	}
	s.useManifestOf(work)

	// The record of the rename must outlast a consumer.
	s.publish("ack 1")
	c := s.consume()
	c.await(1, acked)
	c.stop()
	s.expectLeftBehind(s.name, "reject 1")
}

func sqsStatusFailsForARetiredQueue(s *site) {
	work, _ := s.createTopic()
	oldClients := *s
	oldClients.topic = newTopic(s.t, s.variant, func(tp *topic) driver {
		old := *s.driver.(*sqsDriver)
		old.tp = tp
		return &old
	})
	oldClients.useManifestOf(work)

	work.mustApply(`{"name":"NAME-new"}`)
	s.useManifestOf(work)
	c := s.command()
	c.expectExit(0, "status manifest.json")

	oldClients.publish("block 1", "block 2", "block 3")
	c.expectExit(1, "status manifest.json", fmt.Sprintf("retired queue %q has 3 messages", s.name))
	c.expectExit(1, "status --sqs", fmt.Sprintf("retired queue %q has 3 messages", s.name))

	oldClients.consume()
	oldClients.awaitCalls(1, "block 1")
	c.expectExit(0, "status manifest.json")
}

// A backlog stops a rename only until consumers work on it.
func sqsRenameNeedsADrainingQueue(s *site) {
	const rename = `{"name":"NAME-new"}`
	work, _ := s.createTopic()
	earlyPlan, err := work.planIn(work.newProvider(), rename)
	testkit.Must(s.t, err)

	s.publish("retry 1", "ack 1")
	s.expectRefusal(work.tryPlan(rename), "does not drain")
	s.expectRefusal(work.apply(work.newProvider(), s.merge(work.config, rename), earlyPlan), "does not drain")
	work.mustPlan(rename, deleteNonEmpty)

	s.consume()
	work.mustApply(rename)
}
