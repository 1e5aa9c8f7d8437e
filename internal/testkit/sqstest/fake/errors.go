package fake

import (
	"encoding/json"
	"fmt"
	"net/http"
)

// Error is an error response of the service.
type Error struct {
	// Shape is the error's name in the AWS JSON protocol, and Query its legacy code, which the SDK prefers.
	Shape, Query string
	Message      string
	// Status is the HTTP status; 0 is 400.
	Status int
}

// Error implements error.
func (e *Error) Error() string { return e.Query + ": " + e.Message }

// Throttled says that there were too many requests. See [Service.Fail].
func Throttled() *Error {
	return &Error{Shape: "com.amazonaws.sqs#RequestThrottled", Query: "RequestThrottled", Message: "The request was denied due to request throttling.", Status: http.StatusForbidden}
}

// OverLimit says that too many messages are in flight.
func OverLimit() *Error {
	return &Error{Shape: "com.amazonaws.sqs#OverLimit", Query: "OverLimit", Message: "Too many messages in flight."}
}

// Internal is a failure of the service.
func Internal() *Error {
	return &Error{Shape: "com.amazon.coral.service#InternalFailure", Query: "InternalFailure", Message: "We encountered an internal error. Please try again.", Status: http.StatusInternalServerError}
}

// AccessDenied says that a permission is missing.
func AccessDenied(action, arn string) *Error {
	return &Error{
		Shape: "com.amazon.coral.service#AccessDeniedException", Query: "AccessDenied", Status: http.StatusForbidden,
		Message: fmt.Sprintf("User: arn:aws:iam::%s:user/test is not authorized to perform: %s on resource: %s because no identity-based policy allows the %[2]s action", Account, action, arn),
	}
}

// invalidParameter returns the error for an invalid parameter.
func invalidParameter(format string, args ...any) *Error {
	return &Error{Shape: "com.amazon.coral.service#InvalidParameterValueException", Query: "InvalidParameterValue", Message: fmt.Sprintf(format, args...)}
}

func missingParameter(parameter string) *Error {
	return &Error{
		Shape: "com.amazon.coral.service#MissingRequiredParameterException", Query: "MissingParameter",
		Message: "The request must contain the parameter " + parameter + ".",
	}
}

// errorWithLegacyCode returns an error whose legacy code is query with the prefix "AWS.SimpleQueueService.".
func errorWithLegacyCode(shape, query, message string) *Error {
	return &Error{Shape: "com.amazonaws.sqs#" + shape, Query: "AWS.SimpleQueueService." + query, Message: message}
}

// errorWithCode returns an error that has the same code in both protocols.
func errorWithCode(code, message string) *Error {
	return &Error{Shape: "com.amazonaws.sqs#" + code, Query: code, Message: message}
}

func (e *Error) withStatus(status int) *Error {
	e.Status = status
	return e
}

func notFound(message string) *Error {
	return errorWithCode("ResourceNotFoundException", message).withStatus(http.StatusNotFound)
}

func noResource(parameter string) *Error {
	return notFound("The resource that you specified for the " + parameter + " parameter doesn't exist.")
}

func noQueue() *Error {
	return errorWithLegacyCode("QueueDoesNotExist", "NonExistentQueue", "The specified queue does not exist.")
}

func malformedHandle(handle string) *Error {
	reason := fmt.Sprintf("The input receipt handle %q is not a valid receipt handle.", handle)
	return errorWithCode("ReceiptHandleIsInvalid", reason)
}

// write sends the error as an HTTP response.
func (e *Error) write(w http.ResponseWriter) {
	status, fault := e.Status, "Sender"
	if status == 0 {
		status = http.StatusBadRequest
	}
	if status >= http.StatusInternalServerError {
		fault = "Receiver"
	}
	w.Header().Set("X-Amzn-Query-Error", e.Query+";"+fault)
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(map[string]string{"__type": e.Shape, "message": e.Message})
}

// asEntryError converts the error to the result of one entry of a batch.
func (e *Error) asEntryError(id string) entryError {
	return entryError{ID: id, Code: e.Query, Message: e.Message, SenderFault: e.Status < http.StatusInternalServerError}
}

type entryError struct {
	ID          string `json:"Id"`
	Code        string
	Message     string
	SenderFault bool
}
