package sqsadmin

import (
	"context"
	"slices"
	"strings"

	awsmiddleware "github.com/aws/aws-sdk-go-v2/aws/middleware"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/smithy-go/middleware"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

// attributeTag starts the name of a tag that stands in for an attribute. moto and ElasticMQ never return some
// attributes. On them, the client keeps those in tags, so that it reads what it wrote.
const attributeTag = "redeliver:attribute:"

// noteServer learns from a response how the server differs from AWS.
func (c *Client) noteServer(metadata middleware.Metadata) {
	response, ok := awsmiddleware.GetRawResponse(metadata).(*smithyhttp.Response)
	if !ok {
		return
	}
	switch server, _, _ := strings.Cut(response.Header.Get("Server"), "/"); server {
	case "Werkzeug": // moto
		c.dropped.Store(&[]string{sqstopology.AttrRedriveAllowPolicy})
	case "pekko-http", "akka-http": // ElasticMQ
		c.regionless.Store(true)
		c.dropped.Store(&[]string{
			sqstopology.AttrRedriveAllowPolicy, sqstopology.AttrRetention, sqstopology.AttrMaxMessageSize,
			sqstopology.AttrPolicy, sqstopology.AttrManagedSSE, sqstopology.AttrKMSKey, sqstopology.AttrKMSReuse,
			sqstopology.AttrDeduplicationScope, sqstopology.AttrFIFOThroughputLimit,
		})
	}
}

// attributesOf returns the attributes of a response. ElasticMQ serves the same queues in every region, and writes its
// own region into ARNs. The client's region replaces it.
func (c *Client) attributesOf(answer *sqs.GetQueueAttributesOutput) sqstopology.Attributes {
	c.noteServer(answer.ResultMetadata)
	attributes := sqstopology.Attributes(answer.Attributes)
	if !c.regionless.Load() {
		return attributes
	}
	target, _, _ := attributes.RedriveTarget()
	for name, arn := range map[string]string{"QueueArn": attributes.ARN(), sqstopology.AttrRedrivePolicy: target} {
		if where, queue, err := sqstopology.ParseARN(arn); err == nil {
			here := sqstopology.Identity{Region: c.Region(), Account: where.Account}
			attributes[name] = strings.Replace(attributes[name], arn, here.ARN(queue), 1)
		}
	}
	return attributes
}

// writeDropped stores the attributes that the server drops in tags, and returns the others.
func (c *Client) writeDropped(
	ctx context.Context, q Address, attributes sqstopology.Attributes,
) (sqstopology.Attributes, error) {
	dropped, others, tags := c.dropped.Load(), sqstopology.Attributes{}, map[string]string{}
	for name, value := range attributes {
		if dropped != nil && slices.Contains(*dropped, name) {
			tags[attributeTag+name] = value
		} else {
			others[name] = value
		}
	}
	if len(tags) == 0 {
		return others, nil
	}
	return others, c.Tag(ctx, q, tags)
}

// readDropped adds the attributes that are stored in tags.
func (c *Client) readDropped(ctx context.Context, q Address, attributes sqstopology.Attributes) error {
	if c.dropped.Load() == nil || attributes == nil {
		return nil
	}
	answer, err := c.sqs.ListQueueTags(ctx, &sqs.ListQueueTagsInput{QueueUrl: &q.URL})
	if err != nil {
		return refused("read the tags of", q.ARN, sqstopology.ActionListTags, err)
	}
	for key, value := range answer.Tags {
		if name, ok := strings.CutPrefix(key, attributeTag); ok && value != "" {
			attributes[name] = value
		}
	}
	return nil
}
