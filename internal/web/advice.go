package web

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

// spelling words advice for the page, which has form fields instead of the command's flags.
func (t target) spelling() transfer.Spelling {
	s := transfer.Spelling{
		transfer.PurgeExported:  "export the messages as JSON Lines, and then purge those",
		transfer.AcceptTheLoss:  "restart redeliver ui with --accept-loss",
		transfer.ChooseTarget:   `fill in "Target queue"`,
		transfer.ChooseRoute:    `fill in "Target queue"`,
		transfer.SeeOtherTopics: `select "Whole queue" and scan`,
		transfer.SeeUndecided:   `check "Include undecided" and scan`,
		transfer.PassReplicas:   "restart redeliver ui with --replica",
		transfer.PassToken:      "restart redeliver ui with --action-token-file",
	}
	if t.manifest.Discovery == nil {
		s[transfer.SeeOtherTopics] = fmt.Sprintf("run redeliver ui with the queue name %q", t.name)
	}

	if t.set != nil {
		for remedy, words := range s {
			s[remedy] = "open the topic, then " + words
		}
		s[transfer.AcceptTheLoss] = "restart redeliver ui with --accept-loss, and open the topic"
		s[transfer.SeeOtherTopics] = "run redeliver ui with the queue's name"
	}
	return s
}

// furtherCommand returns the command line for an unfiltered replay of a FIFO queue, or "" for another queue. The page
// replays only what a scan has seen, which is the head of each group. The command needs no scan first.
func (s *Server) furtherCommand(t target, req jobRequest) string {
	queue, err := ops.FailedQueue(t.manifest, t.role)
	if err != nil || queue.Type != sqstopology.FIFO || req.Patch != "" {
		return ""
	}

	words := []string{"redeliver dlq replay"}
	if t.role == topology.RoleParked {
		words[0] = "redeliver parked replay"
	}

	// The queue's ARN alone selects the messages of every topic that shares the queue.
	switch m := t.manifest; {
	case t.isWholeQueue:
		words = append(words, ops.ShellQuote(queue.ARN))
	case m.FileArgs != "":
		words = append(words, m.FileArgs)
	default:
		words = append(words, ops.ShellQuote(queue.ARN), "--topic", ops.ShellQuote(m.Topic))
		if m.ConsumerGroup != "" {
			words = append(words, "--consumer-group", ops.ShellQuote(m.ConsumerGroup))
		}
	}

	if req.To != "" {
		words = append(words, "--to", ops.ShellQuote(req.To))
	}
	if req.Limit > 0 {
		words = append(words, "--limit", strconv.Itoa(req.Limit))
	}
	return strings.Join(append(words, s.cfg.CommandFlags...), " ")
}

// withFurtherCommand makes a job name the command if its scan has missed messages.
func withFurtherCommand(run jobFunc, command string) jobFunc {
	return func(ctx context.Context, topic ops.Topic, progress func(transfer.Report)) (result, error) {
		r, err := run(ctx, topic, progress)
		if r.Missed > 0 && !r.More {
			r.FurtherCommand = command
		}
		return r, err
	}
}
