// Package sqstopology computes a topic on Amazon SQS from one [Spec]: names, attributes, the manifest, IAM policies, and what a
// live queue's differences mean. It is pure: it does no I/O and knows no client.
package sqstopology
