// Package sqs has the tests that run the search of package applysearch on an emulator of Amazon SQS.
package sqs
