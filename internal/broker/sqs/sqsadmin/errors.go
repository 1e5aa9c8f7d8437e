package sqsadmin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/sqs/types"
	"github.com/aws/smithy-go"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

// ErrNotFound means that SQS says the queue does not exist.
var ErrNotFound = errors.New("not found")

// Error is an unexpected response, or a request that got no response.
type Error struct {
	// Op is the operation that failed, such as "read" or "create".
	Op string
	// Queue describes the queue by the name, region and account in its ARN.
	Queue string
	// Reason is the error from SQS, or why there was no response.
	Reason string
	// Advice tells the user how to fix the error. It may be empty.
	Advice string

	cause error
}

// Error names the operation, the queue, the reason and the fix.
func (e *Error) Error() string {
	var b strings.Builder
	fmt.Fprintf(&b, "cannot %s %s: %s", e.Op, e.Queue, e.Reason)
	if e.Advice != "" {
		b.WriteString("; " + e.Advice)
	}
	return b.String()
}

// Is makes errors.Is work with [ErrNotFound].
func (e *Error) Is(target error) bool { return target == ErrNotFound && isMissing(e.cause) }

// Unwrap returns the error of the AWS SDK.
func (e *Error) Unwrap() error { return e.cause }

// queueError wraps an error of an operation on a queue. action is the IAM action that the operation needs.
func queueError(op, arn, action string, err error) error {
	return &Error{Op: op, Queue: describeQueue(arn), Reason: reason(err), Advice: advice(action, arn, err), cause: err}
}

// requestError wraps an error of an operation that concerns no particular queue.
func requestError(action string, err error) error {
	text := reason(err)
	if hint := advice(action, "", err); hint != "" {
		text += "; " + hint
	}
	return &textError{text: text, cause: err}
}

// textError wraps an error and replaces its text.
type textError struct {
	text  string
	cause error
}

func (e *textError) Error() string { return e.text }
func (e *textError) Unwrap() error { return e.cause }

// describeQueue describes a queue by name, region and account.
func describeQueue(arn string) string {
	id, queue, err := sqstopology.ParseARN(arn)
	if err != nil {
		return fmt.Sprintf("queue %q", arn)
	}
	return fmt.Sprintf("queue %q in region %s of account %s", queue, id.Region, id.Account)
}

// isMissing reports whether SQS says that a queue does not exist.
func isMissing(err error) bool {
	return errors.As(err, new(*types.QueueDoesNotExist))
}

// codeUnknown is the SDK's code for an error response that has no code. Such a response comes from an intermediary,
// such as a proxy.
const codeUnknown = "UnknownError"

// reason returns the service's error without the SDK's wrapping, or why there was no response.
func reason(err error) string {
	var (
		apiErr   smithy.APIError
		response *smithyhttp.ResponseError
		request  *smithyhttp.RequestSendError
	)
	var operation *smithy.OperationError
	service := "SQS"
	// Name the service of the innermost operation, which may be a request to STS for credentials.
	for next := err; errors.As(next, &operation); next = operation.Err {
		service = operation.ServiceID
	}
	switch {
	case errors.As(err, &apiErr) && apiErr.ErrorCode() != codeUnknown:
		return strings.TrimSuffix(fmt.Sprintf("%s said %s: %s", service, errorCode(apiErr),
			firstLine(apiErr.ErrorMessage())), ": ")
	case errors.Is(err, context.DeadlineExceeded):
		return "the request timed out"
	case errors.As(err, &request):
		return "no response: " + request.Err.Error()
	case errors.As(err, &response):
		return fmt.Sprintf("the response with status %d did not come from %s", response.HTTPStatusCode(), service)
	case operation != nil:
		return operation.Err.Error()
	}
	return err.Error()
}

// errorCode is the code of an error without the prefix of SQS's older protocol.
func errorCode(apiErr smithy.APIError) string {
	text := apiErr.ErrorCode()
	if kms, ok := strings.CutPrefix(text, "KMS."); ok {
		return "Kms" + strings.TrimSuffix(kms, "Exception")
	}
	if i := strings.LastIndexAny(text, "#."); i >= 0 && i < len(text)-1 {
		text = text[i+1:]
	}
	return text
}

// firstLine returns the first line, because the error for a bad signature quotes the whole request.
func firstLine(text string) string {
	first, _, _ := strings.Cut(text, "\n")
	return strings.TrimSpace(strings.TrimSuffix(first, "."))
}

func isDenial(code string) bool {
	return code == "AccessDenied" || code == "AccessDeniedException" || code == "AuthorizationError" ||
		code == "UnauthorizedOperation"
}

var (
	expiryCodes            = []string{"ExpiredToken", "ExpiredTokenException", "RequestExpired"}
	invalidCredentialCodes = []string{
		"InvalidClientTokenId", "UnrecognizedClientException", "SignatureDoesNotMatch", "InvalidAccessKeyId",
		"InvalidSignatureException", "IncompleteSignature", "MissingAuthenticationToken", "InvalidSecurity",
	}
)

// rejectsCredentials reports whether AWS says that the credentials are expired or invalid.
func rejectsCredentials(err error) bool {
	apiErr, ok := errors.AsType[smithy.APIError](err)
	return ok && slices.Contains(slices.Concat(expiryCodes, invalidCredentialCodes), errorCode(apiErr))
}

// advice tells the user how to fix an error. It returns "" if no fix is known.
func advice(action, arn string, err error) string {
	var apiErr smithy.APIError
	if !errors.As(err, &apiErr) || apiErr.ErrorCode() == codeUnknown {
		switch {
		case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled), errors.As(err, new(accountError)):
			return ""
		case errors.As(err, new(*smithyhttp.RequestSendError)):
			return "check sqs.region and sqs.endpoint, and that this machine can reach the endpoint"
		case errors.As(err, new(*smithyhttp.ResponseError)):
			return "check that sqs.endpoint points to SQS and that no proxy intercepts it"
		}
		return "check the credentials: set access_key and secret_key, or profile, in sqs = { } of the provider block, " +
			"or AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY or AWS_PROFILE in the environment"
	}
	switch c := errorCode(apiErr); {
	case strings.HasPrefix(c, "Kms"):
		return adviceKMS(c)
	case isDenial(c):
		if action == "" {
			return ""
		}
		return fmt.Sprintf("Terraform's identity lacks the IAM action %s on %s, "+
			"or a policy denies it (a service control policy, a permissions boundary, or the queue's access policy)",
			action, cmp.Or(arn, "*"))
	case slices.Contains(expiryCodes, c):
		return "the credentials expired: get new ones"
	case slices.Contains(invalidCredentialCodes, c):
		return "the credentials are not valid here: check that access_key, " +
			"secret_key and session_token (or those of the environment or profile) belong to this account and " +
			"partition, and check the system clock"
	case c == "QueueDeletedRecently":
		return "a deleted queue's name cannot be reused for a minute: raise timeouts.create, or apply again"
	case c == "RequestThrottled" || c == "ThrottlingException" || c == "Throttling" || c == "TooManyRequestsException":
		return "AWS is throttling the account's requests: raise sqs.max_retries, " +
			"or lower the parallelism (terraform apply -parallelism=2)"
	case c == "InvalidAttributeValue" && strings.Contains(apiErr.ErrorMessage(), "parameter Policy"):
		return "check that the users and roles in policy exist, and that it allows only SQS actions"
	case c == "InvalidAddress":
		return "check account_id"
	}
	return ""
}

// adviceKMS returns the fix for a KMS error.
func adviceKMS(code string) string {
	switch code {
	case "KmsAccessDenied":
		return "allow kms:GenerateDataKey and kms:Decrypt on the key in kms_key, in the identity's policy and the key policy"
	case "KmsDisabled":
		return "the key in kms_key is disabled: enable it, or use another"
	case "KmsNotFound":
		return "the key in kms_key does not exist in this region: use its id, its ARN or alias/NAME"
	case "KmsInvalidState":
		return "the key in kms_key is not ready for use, or pending deletion: use another"
	case "KmsInvalidKeyUsage":
		return "the key in kms_key is not a symmetric encryption key: use a symmetric key"
	case "KmsOptInRequired":
		return "the account is not subscribed to KMS"
	case "KmsThrottled", "KmsThrottling":
		return "KMS is throttling the account's requests: apply again, or raise kms_data_key_reuse"
	}
	return ""
}
