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

// attributeTagPrefix starts the name of a tag that stores a queue attribute. The emulators moto and ElasticMQ drop some
// attributes. The client stores these attributes in tags, so that it can read them back.
const attributeTagPrefix = "redeliver:attribute:"

// detectEmulator recognises an emulator by the Server header of a response, and records how it differs from AWS.
func (c *Client) detectEmulator(metadata middleware.Metadata) {
	response, ok := awsmiddleware.GetRawResponse(metadata).(*smithyhttp.Response)
	if !ok {
		return
	}
	switch server, _, _ := strings.Cut(response.Header.Get("Server"), "/"); server {
	case "Werkzeug": // moto
		c.droppedAttributes.Store(&[]string{sqstopology.AttrRedriveAllowPolicy})
	case "pekko-http", "akka-http": // ElasticMQ
		c.ignoresRegion.Store(true)
		c.droppedAttributes.Store(&[]string{
			sqstopology.AttrRedriveAllowPolicy, sqstopology.AttrRetention, sqstopology.AttrMaxMessageSize,
			sqstopology.AttrPolicy, sqstopology.AttrManagedSSE, sqstopology.AttrKMSKey, sqstopology.AttrKMSReuse,
			sqstopology.AttrDeduplicationScope, sqstopology.AttrFIFOThroughputLimit,
		})
	}
}

// attributesOf returns the attributes of a response. ElasticMQ serves the same queues in every region, and writes its
// own region into ARNs. The client's region replaces it.
func (c *Client) attributesOf(answer *sqs.GetQueueAttributesOutput) sqstopology.Attributes {
	c.detectEmulator(answer.ResultMetadata)
	attributes := sqstopology.Attributes(answer.Attributes)
	if !c.ignoresRegion.Load() {
		return attributes
	}
	target, _, _ := attributes.RedriveTarget()
	for name, arn := range map[string]string{"QueueArn": attributes.ARN(), sqstopology.AttrRedrivePolicy: target} {
		if serverIdentity, queue, err := sqstopology.ParseARN(arn); err == nil {
			clientIdentity := sqstopology.Identity{Region: c.Region(), Account: serverIdentity.Account}
			attributes[name] = strings.Replace(attributes[name], arn, clientIdentity.ARN(queue), 1)
		}
	}
	return attributes
}

// storeDroppedAttributes stores the attributes that the server drops in tags, and returns the remaining attributes.
func (c *Client) storeDroppedAttributes(
	ctx context.Context, q Address, attributes sqstopology.Attributes,
) (sqstopology.Attributes, error) {
	droppedNames, supportedAttributes, tags := c.droppedAttributes.Load(), sqstopology.Attributes{}, map[string]string{}
	for name, value := range attributes {
		if droppedNames != nil && slices.Contains(*droppedNames, name) {
			tags[attributeTagPrefix+name] = value
		} else {
			supportedAttributes[name] = value
		}
	}
	if len(tags) == 0 {
		return supportedAttributes, nil
	}
	return supportedAttributes, c.Tag(ctx, q, tags)
}

// loadDroppedAttributes adds the attributes that are stored in tags.
func (c *Client) loadDroppedAttributes(ctx context.Context, q Address, attributes sqstopology.Attributes) error {
	if c.droppedAttributes.Load() == nil || attributes == nil {
		return nil
	}
	answer, err := c.sqs.ListQueueTags(ctx, &sqs.ListQueueTagsInput{QueueUrl: &q.URL})
	if err != nil {
		return queueError("read the tags of", q.ARN, sqstopology.ActionListTags, err)
	}
	for key, value := range answer.Tags {
		if name, ok := strings.CutPrefix(key, attributeTagPrefix); ok && value != "" {
			attributes[name] = value
		}
	}
	return nil
}
