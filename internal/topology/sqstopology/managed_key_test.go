package sqstopology

import (
	"strings"
	"testing"
)

func TestBlockedServices(t *testing.T) {
	t.Parallel()
	const (
		sns     = `"Effect":"Allow","Principal":{"Service":"sns.amazonaws.com"}`
		anybody = `"Effect":"Allow","Principal":"*","Action":"*"`
	)
	for _, c := range []struct{ key, statement, want string }{
		{managedKMSAlias, sns + `,"Action":"SQS:sendmessage"`, "sns.amazonaws.com"},
		{"arn:aws:kms:eu-west-1:123456789012:alias/aws/sqs", sns + `,"Action":["sqs:Send*"]`, "sns.amazonaws.com"},
		{managedKMSAlias, anybody + `,"Condition":{"ArnLike":{"aws:SourceArn":"arn:aws:s3:::logs"}}`, "s3.amazonaws.com"},
		{managedKMSAlias, anybody, ""},
		{managedKMSAlias, sns + `,"Action":"sqs:GetQueueUrl"`, ""},
		{managedKMSAlias, `"Effect":"Deny","Principal":{"Service":"sns.amazonaws.com"},"Action":"*"`, ""},
		{"alias/mine", sns + `,"Action":"*"`, ""},
	} {
		queue := Attributes{AttrKMSKey: c.key, AttrPolicy: `{"Statement":{` + c.statement + `}}`}
		if got := strings.Join(queue.BlockedServices(), " "); got != c.want {
			t.Errorf("%v: got %q, want %q", queue, got, c.want)
		}
	}
}
