package command

import (
	"fmt"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// maxProblems is the number of problems that an overview lists.
const maxProblems = 10

// sharedMark precedes a count that includes the messages of other topics.
const sharedMark = "(shared) "

// drawOverview draws one line for each topic, followed by the worst problems.
func (a *app) drawOverview(statuses []ops.Status) string {
	t := table{
		hideEmptyColumns: true, head: []string{
			"", "TOPIC", "MESSAGES", "CONSUMERS", "RETRYING/DELAYED", "DEAD-LETTERED",
			"PARKED", "RUNNING", "OLDEST CALL", "PAUSED BY",
		},
		alignRight: map[int]bool{2: true, 3: true, 4: true, 5: true, 6: true, 7: true, 8: true},
	}
	var problems []string
	// isListed removes duplicate problems, which occur if topics share a queue.
	problemTopics, isListed := 0, map[string]bool{}
	addProblems := func(mark, prefix string, texts []string) {
		for _, text := range texts {
			text = prefix + text
			if !isListed[text] {
				isListed[text], problems = true, append(problems, mark+" "+sanitize(text)+"\n")
			}
		}
	}
	for _, v := range statuses {
		var mark, consumers cell
		switch {
		case len(v.NeedsAttention) > 0:
			mark = cell{"!", red}
			problemTopics++
		case len(v.Unchecked) > 0:
			mark = cell{"?", yellow}
		}
		if q := v.Queues[0]; q.Role == topology.RoleWork && !v.CountsDelayed {
			consumers.text = countText(q.Consumers)
		}
		t.head[3] = consumersHead(v)
		retrying := cell{text: retryingText(v)}
		if v.Queues[0].Messages == nil {
			retrying.text = "?"
		}
		name, prefix := sanitize(v.Topic), ""
		if a.allVHosts() {
			name, prefix = name+"@"+sanitize(v.VHost), fmt.Sprintf("vhost %q: ", v.VHost)
		}
		if v.Group != "" {
			name += " (group " + sanitize(v.Group) + ")"
		}
		var running, oldest cell
		if v.Calls != nil {
			running.text = ops.FormatCount(v.Calls.Count)
		}
		if v.Calls != nil && v.Calls.Count > 0 {
			oldest.text = secondsText(v.Calls.OldestSeconds)
		}
		t.add(mark, cell{text: name}, depthCell(v, topology.RoleWork, plain), consumers, retrying,
			depthCell(v, topology.RoleDeadLetter, red), depthCell(v, topology.RoleParked, red),
			running, oldest, cell{pausersText(v.Pauses), yellow})
		addProblems(a.styled(red, "!"), prefix, v.NeedsAttention)
		addProblems(a.styled(yellow, "not checked:"), prefix, v.Unchecked)
	}
	addProblems(a.styled(yellow, "not checked:"), "", a.scope.latest.Notes)
	if omittedCount := len(problems) - maxProblems; omittedCount > 0 {
		problems = append(problems[:maxProblems],
			fmt.Sprintf("and %s more; redeliver status NAME shows those of one topic\n", ops.FormatCount(omittedCount)))
	}
	heading := fmt.Sprintf("%s in %s, %s with problems\n",
		countNoun(len(statuses), "topic"), sanitize(a.scope.latest.Location), ops.FormatCount(problemTopics))
	if len(statuses) > 0 {
		heading += t.render(a)
	}
	return heading + strings.Join(problems, "")
}

// depthCell returns a cell with the number of messages in a topic's queues of one role. It is empty if the topic has no
// such queue.
func depthCell(v ops.Status, role topology.Role, nonzeroStyle style) cell {
	queues := slices.DeleteFunc(slices.Clone(v.Queues), func(q ops.Queue) bool { return q.Role != role })
	switch n := v.Messages(role); {
	case len(queues) == 0:
		return cell{}
	case slices.ContainsFunc(queues, func(q ops.Queue) bool { return q.Missing }):
		return cell{"missing", red}
	case slices.ContainsFunc(queues, func(q ops.Queue) bool { return q.Messages == nil }):
		return cell{text: "?"}
	case n > 0 && queues[0].Shared:
		return cell{sharedMark + ops.FormatCount(n), nonzeroStyle}
	case n > 0:
		return cell{ops.FormatCount(n), nonzeroStyle}
	}
	return cell{text: "0"}
}
