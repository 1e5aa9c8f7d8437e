package ops

import (
	"maps"
	"strings"
	"unicode/utf8"
)

// bodyOf returns the variables body and payload of a --where expression. They differ only for an Amazon SNS envelope:
// payload is the inner message, and body has the fields of both. If a field is in both, the envelope's value wins.
func bodyOf(msg *Message) (body, payload any) {
	body = contentOf(msg)
	envelope, _ := body.(map[string]any)
	message, isEnvelope := snsMessage(body)
	if !isEnvelope {
		return body, body
	}
	inner := Message{schemas: msg.schemas}
	inner.Body = []byte(message)
	payload = contentOf(&inner)
	fields, isObject := payload.(map[string]any)
	if !isObject {
		return body, payload
	}
	mergedFields := maps.Clone(fields)
	maps.Copy(mergedFields, envelope)
	return mergedFields, payload
}

// bodyValue returns the value at a path such as customer.id, or nil if the field is missing. If the body is not a JSON
// object, it returns a placeholder text instead of nil. Otherwise, a command without the flags that supply a schema for
// decoding would select every binary body as lacking the field.
func bodyValue(msg *Message, path string) any {
	value, payload := bodyOf(msg)
	_, isObject := payload.(map[string]any)
	for name := range strings.SplitSeq(path, ".") {
		object, _ := value.(map[string]any)
		value = object[name]
	}
	if value == nil && !isObject {
		return "(the body is not a JSON object)"
	}
	return value
}

// snsMessage returns the message of a decoded body that is an Amazon SNS envelope.
func snsMessage(body any) (message string, ok bool) {
	envelope, _ := body.(map[string]any)
	message, ok = envelope["Message"].(string)
	return message, ok && envelope["Type"] == "Notification" && envelope["TopicArn"] != nil
}

// contentOf returns decoded JSON, or else text, or else nil. It decodes a compressed or binary body first.
func contentOf(msg *Message) any {
	body := msg.Body
	if d := msg.Decoded(); d != nil && !d.Truncated {
		body = d.Body
	}
	if decoded, err := decodeJSON(body); err == nil {
		return decoded
	}
	if utf8.Valid(body) {
		return string(body)
	}
	return nil
}
