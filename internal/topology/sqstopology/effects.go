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
	explain func(topology.Difference) topology.Difference
	// changed is the default template for [topology.Difference.Explained].
	// If they are set, missing is used if the live queue lacks the attribute, added if only
	// the live queue has it, and enabled if the live value is true.
	changed, missing, added, enabled string
	// lower is appended if the live value is the lower number.
	lower string
	// loses reports whether the live value deletes messages that the wanted value keeps. It may be nil.
	loses     func(topology.Difference) bool
	isSeconds bool
}

var effects = map[string]effect{
	AttrVisibilityTimeout: {
		summary: "A message is delivered again after that time, unless its consumer sets its own timeout.",
		changed: "Unless its consumer sets a timeout, a message is received again after {have} instead of " +
			"{want}.",
		isSeconds: true,
	},
	AttrRetention: {
		summary:   "SQS silently deletes older messages.",
		changed:   "SQS silently deletes a message {have} after it was sent instead of {want}.",
		lower:     " That includes the stored messages.",
		loses:     topology.Difference.IsLowerLimit,
		isSeconds: true,
	},
	AttrDelay: {
		summary:   "New messages wait that long.",
		changed:   "New messages are delayed by {have} instead of {want}.",
		isSeconds: true,
	},
	AttrReceiveWait: {
		summary:   "It changes how long an empty receive waits. No message is affected.",
		changed:   "A receive that sets no wait time waits {have} instead of {want}.",
		isSeconds: true,
	},
	AttrMaxMessageSize: {
		summary: "SQS refuses larger messages.",
		changed: "The maximum message size is {have} bytes instead of {want}.",
		lower:   " SQS refuses larger messages.",
	},
	AttrManagedSSE: {
		summary: "It changes how new messages are encrypted. Delivery is not affected.",
		changed: "New messages are not encrypted with SQS-managed keys.",
		enabled: "New messages are encrypted with SQS-managed keys.",
	},
	AttrKMSKey: {
		summary: "Clients without permission on the key can neither send nor receive new messages.",
		changed: "Messages are encrypted with the key {have} instead of {want}. " +
			"Producers and consumers need permission on it.",
		missing: "Messages are not encrypted with the key {want}.",
		added:   "Messages are encrypted with the key {have}. Producers and consumers need permission on it.",
	},
	AttrKMSReuse: {
		summary:   "It changes how often SQS calls KMS. No message is affected.",
		changed:   "A data key is reused for {have} instead of {want}.",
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
		explain: explainSources,
	},
	AttrFIFO: {
		summary: "Ordering and deduplication differ. A queue's type cannot be changed.",
		changed: "Ordering and deduplication differ, because the queue has another type. That cannot be changed.",
		missing: "Messages can arrive in any order or twice, because this is a standard queue and not a FIFO queue. " +
			"Its type cannot be changed.",
		added: "A failing message blocks its group, because this is a FIFO queue and not a standard one. " +
			"Its type cannot be changed.",
	},
	AttrContentBasedDedup: {
		summary: "A message without a deduplication id is refused, or is dropped if it repeats a recent body.",
		changed: "SQS refuses a message without a deduplication id.",
		enabled: "SQS accepts a message without a deduplication id, " +
			"and drops it if it repeats a body of the last 5 minutes.",
		loses: func(d topology.Difference) bool { return d.Live == "true" },
	},
	AttrDeduplicationScope: {
		summary: "SQS drops a message that repeats a deduplication id of its group, or of the whole queue.",
		changed: "SQS drops messages that repeat a deduplication id per {have} instead of {want}.",
		loses:   func(d topology.Difference) bool { return d.Live == ScopeQueue },
	},
	AttrFIFOThroughputLimit: {
		summary: "SQS throttles requests for each group, or for the whole queue.",
		changed: "SQS throttles requests {have} instead of {want}.",
	},
}

// explain returns a difference in an attribute with its effect on messages.
func explain(d topology.Difference) topology.Difference {
	e := effects[d.Key]
	if e.explain != nil {
		// The explanation puts the JSON of a policy into words.
		d.Cause = d.Key + " differs from the configuration."
		return e.explain(d)
	}

	template := e.changed
	switch {
	case d.Live == "":
		template = cmp.Or(e.missing, template)
	case d.Want == "":
		template = cmp.Or(e.added, template)
	case d.Live == "true":
		template = cmp.Or(e.enabled, template)
	case d.IsLowerLimit():
		template += e.lower
	}

	want, have := d.Want, d.Live
	if e.isSeconds {
		want, have = showSeconds(want), showSeconds(have)
	}

	d.Loss = topology.LossIf(e.loses != nil && e.loses(d))
	return d.Explained(template, "{want}", want, "{have}", have)
}

func explainRedrive(d topology.Difference) topology.Difference {
	wantARN, wantCount, isWanted := Attributes{AttrRedrivePolicy: d.Want}.RedriveTarget()
	liveARN, liveCount, isLive := Attributes{AttrRedrivePolicy: d.Live}.RedriveTarget()

	const moves = "SQS moves a message to queue {live} after {liveCount}, instead of "
	var template string
	switch {
	case !isLive && !isWanted:
		template = "The redrive policy is not valid, and moves no message."
	case !isLive:
		d.Loss = topology.LossPossible
		template = "SQS delivers a failed message until its retention ends, and then deletes it, " +
			"instead of moving it to queue {want} after {wantCount}."
	case !isWanted:
		template = moves + "keeping it. No apply moves it back."
	case liveARN != wantARN:
		template = moves + "to queue {want} after {wantCount}. No apply moves it back."
	default:
		template = fmt.Sprintf("SQS dead-letters a message after {liveCount} instead of %d.", wantCount)
	}

	return d.Explained(template, "{live}", strconv.Quote(nameOf(liveARN)), "{liveCount}", receives(liveCount),
		"{want}", strconv.Quote(nameOf(wantARN)), "{wantCount}", receives(wantCount))
}

func explainSources(d topology.Difference) topology.Difference {
	return d.Explained("SQS moves failed messages here from {have} instead of {want}.",
		"{have}", allowedQueues(d.Live), "{want}", allowedQueues(d.Want))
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

func explainPolicy(d topology.Difference) topology.Difference {
	var changes []string
	wanted := describeStatements(d.Want)
	live := describeStatements(d.Live)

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

	d.Explanation = "The access policy " + strings.Join(changes, ", and ") + "."
	if len(changes) == 0 {
		d.Explanation = "The access policy names the same actions and principals, with other conditions, resources or ids."
	}
	return d
}

// showSeconds shows a number of seconds as a duration, and anything else as it is.
func showSeconds(text string) string {
	n, err := strconv.ParseInt(text, 10, 32)
	if err != nil || n < 0 {
		return text
	}
	return topology.ShowDuration(time.Duration(n) * time.Second)
}
