package sqsapi

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws/retry"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"
	"github.com/aws/smithy-go"
)

// code is the service's code for an error, without the prefix of the legacy protocol; "" if the service did not answer.
func code(err error) string {
	if api := asAPIError(err); api != nil {
		return trimLegacyPrefix(api.ErrorCode())
	}
	if sqsErr, ok := errors.AsType[*Error](err); ok {
		return sqsErr.Code
	}
	return ""
}

// codeUnknown is the SDK's code for an error response that has no code. Such a response comes from an intermediary,
// such as a load balancer.
const codeUnknown = "UnknownError"

// asAPIError returns SQS's API error, or nil if SQS did not answer.
func asAPIError(err error) smithy.APIError {
	if api, ok := errors.AsType[smithy.APIError](err); ok && api.ErrorCode() != codeUnknown {
		return api
	}
	return nil
}

func trimLegacyPrefix(code string) string { return strings.TrimPrefix(code, "AWS.SimpleQueueService.") }

// Throttled reports whether SQS or KMS throttled the request.
func Throttled(err error) bool {
	return errors.As(err, new(*types.RequestThrottled)) || isThrottlingCode(code(err))
}

func isThrottlingCode(code string) bool {
	_, known := retry.DefaultThrottleErrorCodes[code]
	return known || code == "KMS.ThrottlingException" || code == "KmsThrottled"
}

// Denied reports whether the caller lacks a permission. isKMS is true if the permission is for the queue's KMS key.
func Denied(err error) (denied, isKMS bool) {
	switch code(err) {
	case "KMS.AccessDeniedException", "KmsAccessDenied":
		return true, true
	case "AccessDenied", "AccessDeniedException", "AuthorizationError", "UnauthorizedOperation":
		return true, false
	default:
		return false, false
	}
}

// BadCredentials reports whether SQS rejected the caller's credentials or signature.
func BadCredentials(err error) bool {
	return slices.Contains([]string{
		"InvalidClientTokenId", "UnrecognizedClientException", "SignatureDoesNotMatch", "InvalidSignatureException", "InvalidSecurity",
		"ExpiredToken", "ExpiredTokenException", "MissingAuthenticationToken", "MissingAuthenticationTokenException", "InvalidAccessKeyId",
	}, code(err))
}

// IsQueueMissing reports whether the error says that the queue does not exist.
func IsQueueMissing(err error) bool {
	return errors.As(err, new(*types.QueueDoesNotExist)) ||
		code(err) == "NonExistentQueue" || code(err) == "QueueDoesNotExist"
}

// OverLimit reports whether the queue has reached its limit of messages in flight.
func OverLimit(err error) bool {
	return errors.As(err, new(*types.OverLimit)) || code(err) == "OverLimit"
}

// IsInvalidParameter reports whether SQS refused the value of a parameter.
func IsInvalidParameter(err error) bool {
	return code(err) == "InvalidParameterValue" || code(err) == "InvalidParameterValueException"
}

// Unanswered reports whether SQS did not answer, so that the request's result is unknown.
func Unanswered(err error) bool { return err != nil && code(err) == "" }

// IsBatchTooLong reports whether a batch exceeds the size limit. In some regions the limit is below [BytesMax].
func IsBatchTooLong(err error) bool {
	return errors.As(err, new(*types.BatchRequestTooLong)) || code(err) == "BatchRequestTooLong"
}

// IsPermanent reports whether a retry of the same request would fail again.
func IsPermanent(err error) bool {
	if denied, _ := Denied(err); denied || IsQueueMissing(err) || BadCredentials(err) {
		return true
	}
	api := asAPIError(err)
	return api != nil && api.ErrorFault() == smithy.FaultClient && !Throttled(err) && !OverLimit(err)
}

// IsRetryableEntry reports whether a failed batch entry is worth retrying, because its receipt handle may still be
// valid.
func IsRetryableEntry(entry types.BatchResultErrorEntry) bool {
	return !entry.SenderFault || entry.Code != nil && isThrottlingCode(trimLegacyPrefix(*entry.Code))
}

// EntryError returns the error of a failed batch entry as an [*Error].
func EntryError(entry types.BatchResultErrorEntry) error {
	errorCode, message := "", ""
	if entry.Code != nil {
		errorCode = trimLegacyPrefix(*entry.Code)
	}
	if entry.Message != nil {
		message = *entry.Message
	}
	return &Error{Code: errorCode, Message: message}
}

// Error is SQS's error code and message, without the SDK's request details.
type Error struct{ Code, Message string }

// Error implements error.
func (e *Error) Error() string {
	if e.Message == "" {
		return e.Code
	}
	return fmt.Sprintf("%s: %s", e.Code, e.Message)
}

// ServiceError returns SQS's answer as an [*Error], or err if SQS did not answer.
func ServiceError(err error) error {
	if api := asAPIError(err); api != nil {
		return &Error{Code: trimLegacyPrefix(api.ErrorCode()), Message: api.ErrorMessage()}
	}
	return err
}
