package ops

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// AdviceError says why a replay left messages in their queue, and how another replay can move them.
type AdviceError struct {
	error
	// Where is an expression that selects those messages.
	Where string
	// NeedsTarget says that the user must choose a queue for them.
	NeedsTarget bool
}

// noOriginError explains why a replay found no origin for a message. The origin is the topic in which it failed.
func noOriginError(msg *Message, source topology.ManifestQueue) *AdviceError {
	fix := string(transfer.ChooseTarget)
	if source.Stream() != nil && msg.OriginalQueue != "" {
		// A stream does not record the topic of a group with a custom name, and a chosen target reaches every group.
		fix = "pass the topic's manifest, or " + fix
	}

	advice := &AdviceError{Where: `queue == "" && possible_queues == ` + quotedList(msg.PossibleQueues), NeedsTarget: true}
	switch {
	case msg.OriginalQueue != "":
		advice.Where = InQueues(msg.OriginalQueue)
		advice.error = fmt.Errorf("the message failed in queue %q, which does not exist or is not part of exactly one "+
			"topic: %s", msg.OriginalQueue, fix)
	case len(msg.PossibleQueues) > 0:
		advice.error = fmt.Errorf("the message records only its exchange and routing key, and a replay by that route "+
			"would reach all of the queues %s: %s", quotedList(msg.PossibleQueues), fix)
	default:
		advice.error = fmt.Errorf("the message does not record the queue that it failed in: %s", fix)
	}
	return advice
}

// InQueues returns an expression that selects the messages that failed in these queues.
func InQueues(names ...string) string {
	if len(names) == 1 {
		return "queue == " + strconv.Quote(names[0])
	}
	return "queue in " + quotedList(names)
}

func quotedList(names []string) string { return "[" + topology.QuotedList(names) + "]" }

// noAnswer takes the place of Go's words for a timeout.
const noAnswer = "the broker does not answer (check that it is running and can be reached)"

var timeoutWords = strings.NewReplacer(
	context.DeadlineExceeded.Error(), noAnswer,
	os.ErrDeadlineExceeded.Error(), noAnswer,
)

// ExplainTimeout rewords the error of a request to the broker that has timed out, and returns other errors unchanged.
// It goes by the text, because some clients keep only that.
func ExplainTimeout(err error) error {
	if err == nil {
		return nil
	}

	text := timeoutWords.Replace(err.Error())
	if text == err.Error() {
		return err
	}

	// A timeout also fails the cleanup, and errors.Join gives each error a line.
	text = strings.ReplaceAll(text, "\n", "; ")
	return fmt.Errorf("%s%.0w", text, err) // wraps err without printing it
}
