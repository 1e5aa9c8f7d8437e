// Package verify compares a topic's manifest with Amazon SQS, by the attributes of its queues.
// It changes nothing and computes no name.
package verify
