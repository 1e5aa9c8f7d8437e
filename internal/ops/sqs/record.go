package sqs

import (
	"encoding/base64"
	"maps"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	sqstopology "github.com/redeliver/terraform-provider-redeliver/internal/topology/sqs"
	"github.com/redeliver/terraform-provider-redeliver/internal/transfer/jsonl"
)

const (
	idProperty = "MessageId"
	typeString = "String"
	typeBinary = "Binary"
)

// recordOf is a message as it is exported. Its properties are its id and system attributes, and its headers are its
// message attributes.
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
