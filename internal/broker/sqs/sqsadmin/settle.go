package sqsadmin

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"github.com/aws/smithy-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

// retryNotFound runs a request on a queue that is expected to exist. It returns [ErrNotFound] only if several responses
// in a row say so, and credentials of another account are not the cause.
func (c *Client) retryNotFound(ctx context.Context, request func(context.Context) error) error {
	err := c.repeatWhileMissing(ctx, request)
	if isMissing(err) {
		return cmp.Or(c.checkAccount(ctx, !c.isEmulator()), err)
	}
	return err
}

// repeatWhileMissing retries a request while SQS says that the queue does not exist. SQS sometimes says so of a live
// queue.
func (c *Client) repeatWhileMissing(ctx context.Context, request func(context.Context) error) error {
	for n, pause := 1, c.timing.initialPause; ; n, pause = n+1, pause*2 {
		if err := request(ctx); !isMissing(err) || n == consistentReads {
			return err
		}
		if err := sleep.For(ctx, pause); err != nil {
			return err
		}
	}
}

// awaitAccess repeats a read that IAM denies soon after the queue got its tags. A policy with a condition on
// aws:ResourceTag sees the tags only after some seconds.
func (c *Client) awaitAccess(ctx context.Context, arn string, read func() error) error {
	for pause := c.timing.initialPause; ; pause = min(pause*3/2, c.timing.maxPause) {
		err := read()
		var apiErr smithy.APIError
		taggedAt, wasTagged := c.tagTimes.Load(arn)
		if !wasTagged || !errors.As(err, &apiErr) || !isDenial(errorCode(apiErr)) ||
			time.Since(taggedAt.(time.Time)) >= c.timing.propagation {
			return err
		}
		c.cfg.Progressf(ctx, "waiting until IAM sees the queue's tags", map[string]any{"queue": arn, "said": reason(err)})
		if sleep.For(ctx, pause) != nil {
			return err
		}
	}
}

// retryUnrecognised writes attributes, and retries while SQS refuses them because it does not yet recognise a new IAM
// role or dead-letter queue that they name.
func (c *Client) retryUnrecognised(
	ctx context.Context, arn string, attributes sqstopology.Attributes, write func(context.Context) error,
) error {
	for start, pause := time.Now(), c.timing.initialPause; ; pause = min(pause*3/2, c.timing.maxPause) {
		err := write(ctx)
		objectName := unrecognisedObject(err, attributes)
		if objectName == "" || time.Since(start) >= c.timing.propagation {
			return err
		}
		c.cfg.Progressf(ctx, "waiting until SQS recognises "+objectName, map[string]any{
			"queue": arn, "waited": time.Since(start).Round(time.Second).String(), "said": reason(err),
		})
		if sleep.For(ctx, pause) != nil {
			return err
		}
	}
}

// unrecognisedObject describes the object in attributes that SQS may not recognise yet, or returns "" if the error has
// another cause. SQS uses the same code for every invalid value, so only the text identifies the cause.
func unrecognisedObject(err error, attributes sqstopology.Attributes) string {
	var apiErr smithy.APIError
	if !errors.As(err, &apiErr) {
		return ""
	}
	text := apiErr.ErrorMessage()
	switch code := errorCode(apiErr); {
	case code != "InvalidAttributeValue" && code != "InvalidParameterValue" && code != "InvalidParameterValueException":
		return ""
	case strings.Contains(text, "parameter Policy") && sqstopology.NamesPrincipals(attributes[sqstopology.AttrPolicy]):
		return "the users and roles in the access policy"
	case strings.Contains(text, "Dead letter target does not exist"):
		return "the dead-letter queue"
	}
	return ""
}
