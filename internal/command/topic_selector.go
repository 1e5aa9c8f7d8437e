package command

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

const selectorHelp = `MANIFEST is a file with a topic's manifest, or - for standard input. If the file has several
manifests, select one with --topic or --consumer-group.`

// topicSelector has the values of --topic and --consumer-group. The zero value selects every topic.
type topicSelector struct{ topic, group string }

// addSelectorFlags adds --topic and --consumer-group to every command that takes manifests as arguments.
func (a *app) addSelectorFlags(cmd *cobra.Command) {
	if strings.Contains(cmd.Use, "MANIFEST") {
		a.addTopicSelector(cmd)
	}

	for _, child := range cmd.Commands() {
		a.addSelectorFlags(child)
	}
}

func (a *app) addTopicSelector(cmd *cobra.Command) {
	cmd.Flags().StringVar(&a.selector.topic, "topic", "", "select a manifest by topic `name` or Terraform address")
	cmd.Flags().Var((*groupFlag)(&a.selector.group), "consumer-group", "select a manifest by consumer group `name`")
}

// groupFlag is a string flag that refuses an empty value.
type groupFlag string

func (f *groupFlag) String() string { return string(*f) }

func (*groupFlag) Type() string { return "string" }

func (f *groupFlag) Set(name string) error {
	if name == "" {
		return errors.New("an empty name would select every group: pass a name, or remove the flag")
	}

	*f = groupFlag(name)
	return nil
}

func (s topicSelector) isEmpty() bool { return s == topicSelector{} }

// String returns the flags that were passed, for errors.
func (s topicSelector) String() string {
	var flags []string
	if s.topic != "" {
		flags = append(flags, fmt.Sprintf("--topic %q", s.topic))
	}
	if s.group != "" {
		flags = append(flags, fmt.Sprintf("--consumer-group %q", s.group))
	}
	return strings.Join(flags, " ")
}

// matches reports whether a discovered topic is selected.
func (s topicSelector) matches(m topology.Manifest) bool {
	return (s.topic == "" || m.Topic == s.topic) && (s.group == "" || m.HasGroup(s.group))
}

// notes returns the notes of a discovery. It adds one if --consumer-group may hide the group's own dead letters: no
// dead-letter queue was found for the group, and another was found for no topic.
func (s topicSelector) notes(discovery ops.Discovered) []string {
	lacksQueue := func(m topology.Manifest) bool { return s.matches(m) && m.DeadLetter == nil }
	isUnlinked := func(m topology.Manifest) bool { return len(m.WorkQueues()) == 0 && m.DeadLetter != nil }

	if s.group == "" ||
		!slices.ContainsFunc(discovery.Manifests, lacksQueue) ||
		!slices.ContainsFunc(discovery.Manifests, isUnlinked) {
		return discovery.AllNotes()
	}

	note := fmt.Sprintf("the broker does not show which dead-letter queue belongs to group %q: "+
		"pass its manifest, or remove --consumer-group to see every queue", s.group)
	return append(discovery.AllNotes(), note)
}

// matchesSource reports whether a manifest in a file is selected. An invalid manifest matches every group, so that its
// error is reported.
func (s topicSelector) matchesSource(candidate source) bool {
	if !candidate.matches(s.topic) {
		return false
	}
	if s.group == "" {
		return true
	}

	m, err := candidate.decode()
	return err != nil || m.HasGroup(s.group)
}

// checkGroupIsExact refuses --consumer-group if it would select another group's messages too. A failed message records
// its work queue, and the work queues of two groups can have one name.
func (a *app) checkGroupIsExact(role topology.Role, selected ...topology.Manifest) error {
	if a.selector.group == "" || role == ops.RoleWaiting {
		return nil
	}

	for _, candidate := range a.allSources {
		other, err := candidate.decode()
		if err != nil || other.HasGroup(a.selector.group) {
			continue
		}

		for _, m := range selected {
			if m.WorkQueue.Name == other.WorkQueue.Name && shareQueue(role, m, other) {
				return usagef("the groups %q and %q of topic %q share a %s, whose messages do not name their group: "+
					"to see the messages of both, run inspect on one manifest without --consumer-group",
					m.Group(), other.Group(), m.Topic, ops.RoleName(role))
			}
		}
	}
	return nil
}

func shareQueue(role topology.Role, a, b topology.Manifest) bool {
	queueA, errA := ops.FailedQueue(a, role)
	queueB, errB := ops.FailedQueue(b, role)
	return errA == nil && errB == nil && ops.PlaceOf(a) == ops.PlaceOf(b) && queueA.Name == queueB.Name
}

// howToSelect introduces the result of [listSources].
func howToSelect(sources []source) string {
	advice := "pass one of these names or addresses to --topic"
	if slices.ContainsFunc(sources, func(s source) bool { return s.group() != "" }) {
		advice += ", with its group if the name repeats"
	}
	return advice
}

// listSelectors lists the flags that select each of the first discovered topics, one topic per line.
func listSelectors(topics []topology.Manifest) string {
	var list strings.Builder
	for _, m := range topics[:min(len(topics), maxListedManifests)] {
		flags := "--topic " + ops.ShellQuote(m.Topic) + " --consumer-group " + ops.ShellQuote(m.Group())
		if m.Group() == "" {
			flags = "the name " + ops.ShellQuote(m.WorkQueue.Name) + " in place of the queue's"
		}
		list.WriteString("\n  " + sanitize(flags))
	}
	return list.String()
}
