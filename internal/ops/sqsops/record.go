package sqsops

import (
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/sqs/sqsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer/jsonl"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

const (
	idProperty = "MessageId"
	typeString = "String"
	typeBinary = "Binary"
	// maxNameLength is the length limit of an attribute's name or data type.
	maxNameLength = 256
)

// recordOf converts a message to the export format. Its properties are its id and system attributes, and its headers
// are its message attributes.
func recordOf(m *types.Message) jsonl.Record {
	r := jsonl.Record{
		Broker: string(sqstopology.Name), Properties: map[string]string{idProperty: aws.ToString(m.MessageId)},
		Headers: jsonl.Headers{}, Body: []byte(aws.ToString(m.Body)),
	}
	maps.Copy(r.Properties, m.Attributes)
	for name, value := range m.MessageAttributes {
		switch kind, text := aws.ToString(value.DataType), aws.ToString(value.StringValue); {
		case kind == typeString:
			r.Headers[name] = jsonl.Escape(text)
		case strings.HasPrefix(kind, typeBinary):
			r.Headers[name] = jsonl.Typed(kind, base64.StdEncoding.EncodeToString(value.BinaryValue))
		default:
			r.Headers[name] = jsonl.Typed(kind, text)
		}
	}
	return r
}

// These patterns describe the values that SQS accepts.
var (
	validText      = regexp.MustCompile(`^[\t\n\r -\x{D7FF}\x{E000}-\x{FFFD}\x{10000}-\x{10FFFF}]+$`)
	validName      = regexp.MustCompile(`^[\w-]+(\.[\w-]+)*$`)
	reservedPrefix = regexp.MustCompile(`(?i)^(aws|amazon)\.`)
	validType      = regexp.MustCompile(`^(String|Number|Binary)(\..+)?$`)
	validNumber    = regexp.MustCompile(`^[-+]?(\d+\.?\d*|\.\d+)([eE][-+]?\d+)?$`)
	validGroup     = regexp.MustCompile(`^[!-~]{1,128}$`)
	systemName     = regexp.MustCompile(`^[A-Z]`)
)

// entryOf is the reverse of recordOf, for the fields that a sender can set.
func entryOf(r *jsonl.Record) (entry, error) {
	e := entry{MessageBody: new(string(r.Body)), MessageAttributes: map[string]types.MessageAttributeValue{}}
	switch {
	case r.Broker != string(sqstopology.Name):
		return e, fmt.Errorf(`"broker" is %.40q: only messages with "broker": %q can be imported to Amazon SQS`, r.Broker, sqstopology.Name)
	case !utf8.Valid(r.Body) || !validText.Match(r.Body):
		return e, errors.New("the body is empty, binary or has control characters: SQS accepts only text")
	case len(r.Headers) > sqsapi.AttributesMax:
		return e, fmt.Errorf("the message has %d headers, and SQS accepts %d: remove some",
			len(r.Headers), sqsapi.AttributesMax)
	}
	for name, text := range r.Properties {
		switch system := types.MessageSystemAttributeName(name); {
		case system == types.MessageSystemAttributeNameMessageGroupId:
			if !validGroup.MatchString(text) {
				return e, fmt.Errorf("property %q is not valid: use 1 to 128 ASCII letters, digits and punctuation marks", name)
			}
			e.MessageGroupId = &text
		case system == types.MessageSystemAttributeNameAWSTraceHeader:
			e.MessageSystemAttributes = map[string]types.MessageSystemAttributeValue{name: {DataType: new(typeString), StringValue: &text}}
		case !isSystemAttribute(r, name):
			return e, fmt.Errorf("property %.60q is not a system attribute of SQS: correct the name, or make it a header", name)
		}
	}
	for name, value := range r.Headers {
		var err error
		if e.MessageAttributes[name], err = attributeOf(name, value); err != nil {
			return e, fmt.Errorf("header %.60q: %w", name, err)
		}
	}
	return e, nil
}

// isSystemAttribute reports whether a record's property comes from SQS. SQS returns attributes that the SDK does not
// list. So an exported record, which has an id, may have any name in the style of SQS that is no misspelling.
func isSystemAttribute(r *jsonl.Record, name string) bool {
	for _, known := range append(types.MessageSystemAttributeNameAll.Values(), idProperty) {
		if strings.EqualFold(name, string(known)) {
			return name == string(known)
		}
	}

	isExported := r.Properties[idProperty] != ""
	return isExported && systemName.MatchString(name)
}

func attributeOf(name string, value any) (a types.MessageAttributeValue, err error) {
	kind, text, _ := jsonl.Untyped(value)
	if plain, ok := value.(string); ok {
		kind = typeString
		if text, err = jsonl.Unescape(plain); err != nil {
			return a, err
		}
	}
	a.DataType = &kind
	switch {
	case len(name) > maxNameLength || !validName.MatchString(name) || reservedPrefix.MatchString(name):
		err = fmt.Errorf(`the name is not valid: use up to %d letters, digits, "_", "-" and inner dots, `+
			`and do not start with "AWS." or "Amazon."`, maxNameLength)
	case len(kind) > maxNameLength || !validType.MatchString(kind):
		err = errors.New(`the value has no SQS data type: write a string, {"Number": "5"} or {"Binary": "BASE64"}`)
	case !utf8.ValidString(text) || !validText.MatchString(text):
		err = errors.New("the value is empty or has control characters: remove the header, or use the type Binary")
	case strings.HasPrefix(kind, "Number") && !validNumber.MatchString(text):
		err = fmt.Errorf("%.40q is not a number: correct it, or write a string", text)
	case strings.HasPrefix(kind, typeBinary):
		a.BinaryValue, err = jsonl.DecodeBase64(text)
	default:
		a.StringValue = &text
	}
	return a, err
}
