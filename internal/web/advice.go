package web

import (
	"fmt"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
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
