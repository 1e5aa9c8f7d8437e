package fake

import (
	"encoding/json"
	"regexp"
	"strconv"
	"strings"
)

// maxBytes bounds a message, and a batch of messages.
const maxBytes = 1 << 20

var (
	validEntryID   = regexp.MustCompile(`^[\w-]{1,80}$`)
	validQueueName = regexp.MustCompile(`^([\w-]{1,80}|[\w-]{1,75}\.fifo)$`)
	validToken     = regexp.MustCompile(`^[!-~]{1,128}$`)
	validName      = regexp.MustCompile(`^[\w-]+(\.[\w-]+)*$`)
	reservedName   = regexp.MustCompile(`(?i)^(aws|amazon)\.`)
	validType      = regexp.MustCompile(`^(String|Number|Binary)(\..+)?$`)
)

// hasIllegalText uses no regular expression, which would hold the service's lock for a long time on a large body.
func hasIllegalText(text string) bool {
	return strings.ContainsFunc(text, func(r rune) bool {
		isControl := r < ' ' && r != '\t' && r != '\n' && r != '\r'
		return isControl || r == 0xFFFE || r == 0xFFFF
	})
}

type attribute struct {
	DataType, StringValue string
	BinaryValue           []byte
}

func attributeOf(raw json.RawMessage) (a attribute) {
	_ = json.Unmarshal(raw, &a) // a malformed attribute has no type, and is refused for that
	return a
}

func (in sendRequest) size() int {
	n := len(in.MessageBody)
	for name, raw := range in.MessageAttributes {
		a := attributeOf(raw)
		n += len(name) + len(a.DataType) + len(a.StringValue) + len(a.BinaryValue)
	}
	return n
}

// checkFIFO checks the parameters that a FIFO queue requires. An error fails the message's whole batch.
func (q *queue) checkFIFO(in sendRequest) *Error {
	switch {
	case !q.isFIFO():
	case in.MessageGroupID == nil:
		return missingParameter("MessageGroupId")
	case in.MessageDeduplicationID == nil && q.attributes["ContentBasedDeduplication"] != "true":
		return invalidParameter("The queue should either have ContentBasedDeduplication enabled or MessageDeduplicationId " +
			"provided explicitly")
	}
	return nil
}

// checkMessage validates a message. An error fails only this entry of a batch.
func (q *queue) checkMessage(in sendRequest) *Error {
	maxSize, _ := strconv.Atoi(q.attributes["MaximumMessageSize"])
	switch {
	case in.MessageBody == "":
		return missingParameter("MessageBody")
	case in.size() > maxSize && in.ID != "":
		return invalidParameter(
			"One or more parameters cannot be validated. Reason: Message must be shorter than %d bytes.", maxSize)
	case in.size() > maxSize:
		return invalidParameter("One or more parameters are invalid. Reason: Message must be shorter than %d bytes.", maxSize)
	case hasIllegalText(in.MessageBody):
		return errorWithCode("InvalidMessageContents", "Invalid characters found.")
	case len(in.MessageAttributes) > 10:
		return invalidParameter("Number of message attributes [%d] exceeds the allowed maximum [10].",
			len(in.MessageAttributes))
	case in.MessageDeduplicationID != nil && !q.isFIFO():
		return invalidParameter("The request include parameter MessageDeduplicationId that is not valid for this queue type.")
	case in.DelaySeconds != nil && *in.DelaySeconds != 0 && q.isFIFO():
		return invalidParameter(
			"Value %d for parameter DelaySeconds is invalid. Reason: The request include parameter that is "+
				"not valid for this queue type.", *in.DelaySeconds)
	}
	for name, raw := range in.MessageAttributes {
		switch a := attributeOf(raw); {
		case len(name) > 256, !validName.MatchString(name), reservedName.MatchString(name),
			!validType.MatchString(a.DataType), hasIllegalText(a.StringValue):
			return invalidParameter("Message (user) attribute '%s' has an invalid name, type or value.", name)
		case a.StringValue == "" && len(a.BinaryValue) == 0:
			return invalidParameter("Message (user) attribute '%s' must contain a non-empty value of type '%s'.",
				name, a.DataType)
		}
	}
	return nil
}

func checkToken(parameter string, value *string) *Error {
	if value == nil || validToken.MatchString(*value) {
		return nil
	}
	return invalidParameter(
		"Value %s for parameter %s is invalid. Reason: %[2]s can only include alphanumeric and punctuation "+
			"characters. 1 to 128 in length.", *value, parameter)
}
