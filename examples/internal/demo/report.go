package demo

import (
	"fmt"
	"strings"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// PrintEvent prints a consumer's event for a message, with the time since start.
func PrintEvent(start time.Time, name string, e redeliver.Event) {
	fmt.Printf("%7.3fs  %-11s attempt %d  %s\n", time.Since(start).Seconds(), name, e.Message.Attempt(), describe(e))
}

func describe(e redeliver.Event) string {
	text := strings.ReplaceAll(string(e.Kind), "_", " ")
	delay := e.Delay.Round(time.Millisecond)
	switch {
	case e.Kind == redeliver.EventDeadLettered:
		text = "dead-lettered"
	case e.Kind == redeliver.EventRetried:
		text = fmt.Sprintf("failed; next attempt in %s", delay)
	case delay > 0:
		text += fmt.Sprintf(" for %s", delay)
	}
	if e.Err != nil {
		text += " (" + e.Err.Error() + ")"
	}
	return text
}

// PrintDepth prints how many messages a queue has.
func PrintDepth(queue string, messages int) {
	noun := "messages"
	if messages == 1 {
		noun = "message"
	}
	fmt.Printf("%-14s %d %s\n", queue, messages, noun)
}
