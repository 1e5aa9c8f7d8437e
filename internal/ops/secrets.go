package ops

import "github.com/redeliver/terraform-provider-redeliver/internal/broker/connerr"

// redacted returns the message as it is shown: without the credentials that its error quotes. Headers repeat the error,
// as in a stack trace, so they are redacted too. The result can have another [Message.Key].
func (msg *Message) redacted() *Message {
	lastError := connerr.Redact(msg.LastError)
	reason := lastError
	if msg.Reason != msg.LastError {
		reason = connerr.Redact(msg.Reason)
	}
	if lastError == msg.LastError && reason == msg.Reason {
		return msg
	}

	shown := *msg
	shown.LastError = lastError
	shown.Reason = reason
	shown.Headers = map[string]any{}
	for name, value := range readableHeaders(msg.Headers) {
		shown.Headers[name] = MapScalars(value, redactScalar)
	}
	return &shown
}

func redactScalar(value any) any {
	if text, isText := value.(string); isText {
		return connerr.Redact(text)
	}
	return value
}
