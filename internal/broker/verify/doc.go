// Package verify holds the result of comparing a topic's manifest with a live broker: which objects exist, which differ
// from the manifest, how that affects messages, and what could not be read. A plan, a CI check or a command shows the
// result. The comparisons themselves are in rmqverify, sqsadmin, natsadmin, redisadmin and kafkaadmin.
//
// An object that the broker refuses to show is [Unknown], never missing. [Report.Unseen] names it and gives the reason.
package verify
