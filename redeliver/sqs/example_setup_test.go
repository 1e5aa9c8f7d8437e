package sqs_test

import (
	"context"
	"log"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awssqs "github.com/aws/aws-sdk-go-v2/service/sqs"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/sqstest/fake"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// accountWithoutDelete returns an account in this process that denies sqs:DeleteMessage, and the manifest of its topic
// "orders".
func accountWithoutDelete() (aws.Config, redeliver.Manifest) {
	doc, err := sqstopology.Spec{
		Identity: sqstopology.Identity{Topic: "orders", Region: fake.Region, Account: fake.Account},
		Endpoint: "http://sqs.test", AllowMessageLoss: true,
		Retry: topology.RetryPolicy{MaxRetries: 1, Delays: []time.Duration{time.Second}},
	}.Manifest()
	if err != nil {
		log.Fatal(err)
	}
	manifest, err := redeliver.ParseManifest(doc.Encode())
	if err != nil {
		log.Fatal(err)
	}
	service := fake.New()
	queue := &awssqs.CreateQueueInput{QueueName: &doc.WorkQueue.Name}
	if _, err := service.Client().CreateQueue(context.Background(), queue); err != nil {
		log.Fatal(err)
	}
	service.Fail("DeleteMessageBatch", -1, fake.AccessDenied("sqs:DeleteMessage", fake.QueueARN("orders")))
	return service.Config(), manifest
}
