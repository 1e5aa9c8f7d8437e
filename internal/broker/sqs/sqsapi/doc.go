// Package sqsapi has the Amazon SQS request and error handling that sqstransport and sqstransfer share. It imports
// neither.
//
//	request.go   requests without SDK retries, and backoff
//	errors.go    classification of SQS errors
package sqsapi
