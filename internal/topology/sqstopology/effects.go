package sqstopology

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// effect explains what a difference in one attribute means for messages.
type effect struct {
	// summary is the text for the guide.
	summary string
	// explain, if set, replaces the texts below.
	explain func(want, have string) string
	// changed is the default text. If they are set, missing is used if the live queue lacks the attribute, added if only
	// the live queue has it, and enabled if the live value is true.
	changed, missing, added, enabled string
	// lower is appended if the live value is the lower number.
	lower     string
	isSeconds bool
}

var effects = map[string]effect{
	AttrVisibilityTimeout: {
		summary:   "A message is delivered again after that time, unless its consumer sets its own timeout.",
		changed:   "unless its consumer sets a timeout, a message is received again after {have} instead of {want}",
		isSeconds: true,
	},
	AttrRetention: {
		summary:   "SQS silently deletes older messages.",
		changed:   "SQS silently deletes a message {have} after it was sent instead of {want}",
		isSeconds: true,
	},
	AttrDelay: {
		summary:   "New messages wait that long.",
		changed:   "new messages are delayed by {have} instead of {want}",
		isSeconds: true,
	},
	AttrReceiveWait: {
		summary:   "It changes how long an empty receive waits. No message is affected.",
		changed:   "a receive that sets no wait time waits {have} instead of {want}",
		isSeconds: true,
	},
	AttrMaxMessageSize: {
		summary: "SQS refuses larger messages.",
		changed: "the maximum message size is {have} bytes instead of {want}",
		lower:   ", so SQS refuses larger messages",
	},
	AttrManagedSSE: {
		summary: "It changes how new messages are encrypted. Delivery is not affected.",
		changed: "new messages are not encrypted with SQS-managed keys",
		enabled: "new messages are encrypted with SQS-managed keys",
	},
	AttrKMSKey: {
		summary: "Clients without permission on the key can neither send nor receive new messages.",
		changed: "messages are encrypted with the key {have} instead of {want}: " +
			"producers and consumers need permission on it",
		missing: "messages are not encrypted with the key {want}",
		added:   "messages are encrypted with the key {have}: producers and consumers need permission on it",
	},
	AttrKMSReuse: {
		summary:   "It changes how often SQS calls KMS. No message is affected.",
		changed:   "a data key is reused for {have} instead of {want}",
		isSeconds: true,
	},
	AttrPolicy: {
		summary: "Other clients may send or receive. The attribute is managed only if `policy` is set. " +
			"A manifest lacks it, so only the plan shows an edited or removed policy. `verify` reports only the " +
			"hazards below, also with `--strict`.",
		explain: explainPolicy,
	},
	AttrRedrivePolicy: {
		summary: "Failed messages move after another number of receives, to another queue, or never.",
		explain: explainRedrive,
	},
	AttrRedriveAllowPolicy: {
		summary: "A queue that it excludes cannot move its failed messages to this queue.",
		explain: func(want, have string) string {
			return fmt.Sprintf("SQS moves failed messages here from %s instead of %s", allowedQueues(have), allowedQueues(want))
		},
	},
	AttrFIFO: {
		summary: "Ordering and deduplication differ. A queue's type cannot be changed.",
		changed: "the queue has a different type: ordering and deduplication differ, and its type cannot be changed",
		missing: "this is a standard queue and not a FIFO queue: messages can arrive in any order or twice; " +
			"its type cannot be changed",
		added: "this is a FIFO queue and not a standard one: a failing message blocks its group; its type cannot be changed",
	},
	AttrContentBasedDedup: {
		summary: "A message without a deduplication id is refused, or is dropped if it repeats a recent body.",
		changed: "SQS refuses a message without a deduplication id",
		enabled: "SQS accepts a message without a deduplication id, and drops it if it repeats a body of the last 5 minutes",
	},
	AttrDeduplicationScope: {
		summary: "SQS drops a message that repeats a deduplication id of its group, or of the whole queue.",
		changed: "SQS drops messages that repeat a deduplication id per {have} instead of {want}",
	},
	AttrFIFOThroughputLimit: {
		summary: "SQS throttles requests for each group, or for the whole queue.",
		changed: "SQS throttles requests {have} instead of {want}",
	},
}

// explain says what a difference in an attribute means for messages.
func explain(name, want, have string) string {
	e := effects[name]
	if e.explain != nil {
		return e.explain(want, have)
	}

	text := e.changed
	switch {
	case have == "":
		text = cmp.Or(e.missing, text)
	case want == "":
		text = cmp.Or(e.added, text)
	case have == "true":
		text = cmp.Or(e.enabled, text)
	case Attributes{name: have}.number(name) < Attributes{name: want}.number(name):
		text += e.lower
	}

	if e.isSeconds {
		want = showSeconds(want)
		have = showSeconds(have)
	}
	return strings.NewReplacer("{want}", want, "{have}", have).Replace(text)
}

// Describe writes a difference on one line. It leaves out the JSON of a policy, which the explanation puts into words.
func Describe(d topology.Difference) string {
	if effects[d.Key].explain != nil {
		return d.Key + ": " + d.Explanation
	}
	return d.String()
}

func explainRedrive(want, have string) string {
	wantARN, wantCount, isWanted := Attributes{AttrRedrivePolicy: want}.RedriveTarget()
	liveARN, liveCount, isLive := Attributes{AttrRedrivePolicy: have}.RedriveTarget()
	wanted := fmt.Sprintf("to queue %q after %s", nameOf(wantARN), receives(wantCount))
	live := fmt.Sprintf("SQS moves a message to queue %q after %s", nameOf(liveARN), receives(liveCount))

	switch {
	case !isLive && !isWanted:
		return "the redrive policy is not valid, and moves no message"
	case !isLive:
		return "SQS delivers messages that are not deleted until their retention ends, and then deletes them, " +
			"instead of moving them " + wanted
	case !isWanted:
		return live + ", instead of keeping it; no apply moves it back"
	case liveARN != wantARN:
		return live + ", instead of " + wanted + "; no apply moves it back"
	}
	return fmt.Sprintf("%s instead of %d", live, wantCount)
}

func receives(count int) string {
	if count == 1 {
		return "1 receive"
	}
	return fmt.Sprint(count, " receives")
}

// nameOf returns the name in a queue's ARN.
func nameOf(arn string) string { return arn[strings.LastIndexByte(arn, ':')+1:] }

// allowedQueues puts a redrive-allow policy into words.
func allowedQueues(text string) string {
	policy := parseAllowPolicy(text)
	if policy.Permission != "denyAll" && policy.Permission != "byQueue" {
		return "any queue"
	}
	if len(policy.Sources) == 0 {
		return "no queue"
	}

	var names []string
	for _, arn := range policy.Sources {
		names = append(names, nameOf(arn))
	}
	return "only " + topology.QuotedList(names)
}

func explainPolicy(want, have string) string {
	var changes []string
	wanted := describeStatements(want)
	live := describeStatements(have)

	for _, text := range live {
		if !slices.Contains(wanted, text) {
			changes = append(changes, "now "+text)
		}
	}
	for _, text := range wanted {
		if !slices.Contains(live, text) {
			changes = append(changes, "no longer "+text)
		}
	}

	if len(changes) == 0 {
		return "the access policy names the same actions and principals, with other conditions, resources or ids"
	}
	return "the access policy " + strings.Join(changes, ", and ")
}

// showSeconds shows a number of seconds as a duration, and anything else as it is.
func showSeconds(text string) string {
	n, err := strconv.ParseInt(text, 10, 32)
	if err != nil || n < 0 {
		return text
	}
	return topology.FormatDuration(time.Duration(n) * time.Second)
}
