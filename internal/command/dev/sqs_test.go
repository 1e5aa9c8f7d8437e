package dev

import (
	"fmt"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/sqstest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

var emulators = map[string]func(testing.TB) *sqstest.Service{
	"fauxqs": sqstest.Faux, "moto": sqstest.Moto, "elasticmq": sqstest.ElasticMQ,
}

// onSQS returns a topic whose URLs, account, region and key are not the emulator's.
func onSQS(t *testing.T, emulator string) (*fixture, sqstopology.Spec) {
	t.Helper()
	endpoint := emulators[emulator](t).Endpoint()
	f := newFixture(t, strings.TrimPrefix(endpoint, "http://"), "hunter2",
		"AWS_ACCESS_KEY_ID=test", "AWS_SECRET_ACCESS_KEY=hunter2", "AWS_EC2_METADATA_DISABLED=true",
		"AWS_ENDPOINT_URL="+endpoint, "AWS_ENDPOINT_URL_SQS="+endpoint, "AWS_ENDPOINT_URL_STS="+endpoint)
	const key = "arn:aws:kms:eu-north-1:111122223333:key/1234abcd-12ab-34cd-56ef-1234567890ab"
	s := sqstopology.Spec{
		Identity:      sqstopology.Identity{Topic: sqstest.UniqueName(t), Region: "eu-north-1", Account: "111122223333"},
		QueueSettings: sqstopology.QueueSettings{SSE: sqstopology.SSEKMS, KMSKey: key}, DeadLetterKMSKey: key, Retry: retryOnce(),
	}
	s.DeadLetterQueue = s.DeadLetterQueueName()
	return f, s
}

func TestSQS(t *testing.T) {
	t.Parallel()
	for emulator := range emulators {
		for fifo, flags := range map[bool]string{false: "", true: "--ordering-key k"} {
			t.Run(fmt.Sprint(emulator, ",fifo=", fifo), func(t *testing.T) {
				t.Parallel()
				f, s := onSQS(t, emulator)
				if s.FIFO = fifo; !fifo {
					s.DeadLetterVia = sqstopology.ViaRedrive
				}
				s.DeadLetterQueue = s.DeadLetterQueueName()
				f.save("a", s)
				f.up("a")
				s.Retry.MaxRetries = 7
				f.save("changed", s)
				f.Run("dev up changed", 1, "RedrivePolicy")
				f.works("a", flags)
				f.Run("dlq replay a", 0, "1 replayed")
			})
		}
	}
}

// Without credentials, the command cannot send a request even if the check of the endpoint fails.
func TestSQSNeedsAnEndpointAndCredentials(t *testing.T) {
	t.Parallel()
	f, s := onSQS(t, "fauxqs")
	f.save("a", s)
	f.SetEnv("AWS_EC2_METADATA_DISABLED=true", "HTTPS_PROXY=http://"+f.address)
	f.Run("dev up a --allow-remote", 2, "no SQS emulator is set")
	f.Run("dev up a --endpoint http://"+f.address, 2, "AWS_ACCESS_KEY_ID")
}
