package sqsadmin

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sqs"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

// CreateMissing creates a queue on an emulator, unless it exists. It returns the emulator's ARN of the queue, which may
// have another account and region than the address.
func (c *Client) CreateMissing(
	ctx context.Context, q Address, attributes sqstopology.Attributes,
) (created bool, arn string, err error) {
	live, err := c.attributes(ctx, q)
	if !errors.Is(err, ErrNotFound) {
		return false, live.ARN(), err
	}
	answer, err := c.sqs.CreateQueue(ctx, &sqs.CreateQueueInput{QueueName: &q.Name, Attributes: attributes.NonEmpty()})
	if err != nil {
		return false, "", queueError("create", q.ARN, sqstopology.ActionCreate, err)
	}
	live, err = c.attributes(ctx, q)
	if errors.Is(err, ErrNotFound) {
		return true, "", fmt.Errorf("the emulator created %s, but does not find it by the manifest's URL %s: "+
			"give the emulator the account and region of that URL, or use moto or ElasticMQ",
			aws.ToString(answer.QueueUrl), q.URL)
	} else if err == nil {
		_, err = c.storeDroppedAttributes(ctx, q, attributes.NonEmpty())
	}
	return true, live.ARN(), err
}

// Relocate rewrites the redrive policy of an emulator's queue as if the queue had the given ARN. An emulator serves a
// queue under the URL of any account, but reports ARNs with its own account.
func (c *Client) Relocate(live sqstopology.Attributes, arn string) {
	arnPrefix := func(arn string) string { return arn[:strings.LastIndex(arn, ":")+1] }
	policy := live[sqstopology.AttrRedrivePolicy]
	if c.endpoint != "" && !isAWS(c.endpoint) && policy != "" && live.ARN() != "" && arn != "" {
		live[sqstopology.AttrRedrivePolicy] = strings.Replace(policy, arnPrefix(live.ARN()), arnPrefix(arn), 1)
	}
}
