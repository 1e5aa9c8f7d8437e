package sqsadmin

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"github.com/aws/smithy-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/sleep"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

// retryNotFound runs a request on a queue that is expected to exist. It returns [ErrNotFound] only if several responses
// in a row say so, and credentials of another account are not the cause.
func (c *Client) retryNotFound(ctx context.Context, do func(context.Context) error) error {
	err := c.repeatWhileMissing(ctx, do)
	if isMissing(err) {
		return cmp.Or(c.checkAccount(ctx, !c.isEmulator()), err)
	}
	return err
}

// repeatWhileMissing retries a request while SQS says that the queue does not exist. SQS sometimes says so of a live
// queue.
func (c *Client) repeatWhileMissing(ctx context.Context, do func(context.Context) error) error {
	for n, pause := 1, c.pace.first; ; n, pause = n+1, pause*2 {
		if err := do(ctx); !isMissing(err) || n == consistentReads {
			return err
		}
		if err := sleep.For(ctx, pause); err != nil {
			return err
		}
	}
}

// awaitAccess repeats a read that IAM denies soon after the queue got its tags. A policy with a condition on
// aws:ResourceTag sees them only after some seconds.
func (c *Client) awaitAccess(ctx context.Context, arn string, read func() error) error {
	for pause := c.pace.first; ; pause = min(pause*3/2, c.pace.longest) {
		err := read()
		var answer smithy.APIError
		at, tagged := c.tagged.Load(arn)
		if !tagged || !errors.As(err, &answer) || !isDenial(code(answer)) ||
			time.Since(at.(time.Time)) >= c.pace.propagation {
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
	for start, pause := time.Now(), c.pace.first; ; pause = min(pause*3/2, c.pace.longest) {
		err := write(ctx)
		unknown := notKnownYet(err, attributes)
		if unknown == "" || time.Since(start) >= c.pace.propagation {
			return err
		}
		c.cfg.Progressf(ctx, "waiting until SQS recognises "+unknown, map[string]any{"queue": arn, "waited": time.Since(start).Round(time.Second).String(), "said": reason(err)})
		if sleep.For(ctx, pause) != nil {
			return err
		}
	}
}

// notKnownYet describes the object in attributes that SQS may not recognise yet, or returns "" if the error has another
// cause. SQS uses the same code for every invalid value, so only the text identifies the cause.
func notKnownYet(err error, attributes sqstopology.Attributes) string {
	var answer smithy.APIError
	if !errors.As(err, &answer) {
		return ""
	}
	text := answer.ErrorMessage()
	switch code := code(answer); {
	case code != "InvalidAttributeValue" && code != "InvalidParameterValue" && code != "InvalidParameterValueException":
		return ""
	case strings.Contains(text, "parameter Policy") && sqstopology.NamesPrincipals(attributes[sqstopology.AttrPolicy]):
		return "the users and roles in the access policy"
	case strings.Contains(text, "Dead letter target does not exist"):
		return "the dead-letter queue"
	}
	return ""
}
