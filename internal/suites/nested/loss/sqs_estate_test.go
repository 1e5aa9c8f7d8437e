package loss_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/sqstest/fake"
)

const sqsTopic = `
resource "redeliver_sqs_dead_letter_queue" "NAME" { topic = "NAME" }
resource "redeliver_sqs_topic" "NAME" {
  name               = "NAME"
  dead_letter_queue  = redeliver_sqs_dead_letter_queue.NAME.name
  dead_letter_via    = "redrive"
  retry              = { max_retries = 6, delays = ["45s"] }
  visibility_timeout = "45s"
  retention          = "20h"
  delay              = "3s"
  receive_wait       = "7s"
  max_message_size   = 70000
  tags               = { team = "shop" }
}`

const sqsOthers = `
provider "redeliver" {
  sqs = { endpoint = %q, region = %q, account_id = %q, access_key = "test", secret_key = "test" }
}
resource "redeliver_sqs_parked_queue" "mails" {
  topic                       = "mails"
  fifo                        = true
  content_based_deduplication = true
  encryption                  = "kms"
  kms_key                     = "alias/mails"
}`

// sqsEstate deletes no queue, because SQS then blocks its name for a minute.
func sqsEstate(t *testing.T) estate {
	service := fake.New()
	environment := serveSQS(t, service)
	set := func(suffix, key, value string) drift {
		return func(topic string) {
			_, err := service.Client().SetQueueAttributes(t.Context(), &sqs.SetQueueAttributesInput{
				QueueUrl:   new(topic + suffix),
				Attributes: map[string]string{key: strings.ReplaceAll(value, "NAME", topic)},
			})
			testkit.Must(t, err)
		}
	}
	redrive := func(queue string, receives int) string {
		return fmt.Sprintf(`{"deadLetterTargetArn":%q,"maxReceiveCount":%d}`, fake.QueueARN(queue), receives)
	}

	return estate{
		environment: environment,
		topic:       sqsTopic,
		others:      fmt.Sprintf(sqsOthers, environment["AWS_ENDPOINT_URL"], fake.Region, fake.Account),
		read:        func() settings { return readSQS(t, service) },
		notImported: []string{"dead_letter_via"},
		want: settings{
			"orders RedrivePolicy":                        redrive("orders-dlq", 7),
			"orders VisibilityTimeout":                    "45",
			"orders MessageRetentionPeriod":               "72000",
			"orders DelaySeconds":                         "3",
			"orders ReceiveMessageWaitTimeSeconds":        "7",
			"orders MaximumMessageSize":                   "70000",
			"orders SqsManagedSseEnabled":                 "true",
			"orders tag team":                             "shop",
			"orders-dlq MessageRetentionPeriod":           "1209600",
			"mails-parked.fifo ContentBasedDeduplication": "true",
			"mails-parked.fifo KmsMasterKeyId":            "alias/mails",
		},
		drifts: map[string]drift{
			"no-redrive":     set("", "RedrivePolicy", ""),
			"receives":       set("", "RedrivePolicy", redrive("NAME-dlq", 1)),
			"visibility":     set("", "VisibilityTimeout", "1"),
			"retention":      set("", "MessageRetentionPeriod", "60"),
			"delay":          set("", "DelaySeconds", "900"),
			"wait":           set("", "ReceiveMessageWaitTimeSeconds", "0"),
			"size":           set("", "MaximumMessageSize", "1024"),
			"encryption":     set("", "SqsManagedSseEnabled", "false"),
			"dead-retention": set("-dlq", "MessageRetentionPeriod", "60"),
			"dead-sources":   set("-dlq", "RedriveAllowPolicy", `{"redrivePermission":"denyAll"}`),
			"tags": func(topic string) {
				input := &sqs.TagQueueInput{QueueUrl: &topic, Tags: map[string]string{"team": "other"}}
				_, err := service.Client().TagQueue(t.Context(), input)
				testkit.Must(t, err)
			},
		},
	}
}

func readSQS(t *testing.T, service *fake.Service) settings {
	s := settings{}
	client := service.Client()
	for _, name := range service.Queues() {
		queue, err := client.GetQueueAttributes(t.Context(), &sqs.GetQueueAttributesInput{
			QueueUrl: &name, AttributeNames: []types.QueueAttributeName{types.QueueAttributeNameAll},
		})
		testkit.Must(t, err)
		delete(queue.Attributes, "LastModifiedTimestamp")
		for key, value := range queue.Attributes {
			s[name+" "+key] = value
		}

		tags, err := client.ListQueueTags(t.Context(), &sqs.ListQueueTagsInput{QueueUrl: &name})
		testkit.Must(t, err)
		for key, value := range tags.Tags {
			s[name+" tag "+key] = value
		}
	}
	return s
}
