// Package verify is the result of comparing a topic's manifest with a live broker: which of its objects are there, which
// differ from what the manifest says, what that means for messages, and what could not be read. The answer is data, for a
// plan, a check in CI or a command to show. Each broker's comparison is in its own tree: rabbitmq/verify, sqs/verify.
//
// What the broker refuses to show is [Unknown] and never taken for missing; [Report.Unseen] says what that is, and why.
package verify
