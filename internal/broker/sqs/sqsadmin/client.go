package sqsadmin

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awsmiddleware "github.com/aws/aws-sdk-go-v2/aws/middleware"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	"github.com/aws/smithy-go/middleware"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/sqs/sqsapi"
)

// maxConcurrentRequests bounds the requests that one client has open.
const maxConcurrentRequests = 10

// Client is an SQS client for one identity and one region.
type Client struct {
	cfg          Config
	aws          aws.Config
	sqs          *sqs.Client
	endpoint     string
	requestSlots chan struct{}
	timing       timing
	// hasResponded is set once the endpoint has responded to any request.
	hasResponded atomic.Bool
	// isAccountUnconfirmed is true while nothing has shown that the credentials belong to the configured account.
	isAccountUnconfirmed atomic.Bool
	// tagTimes has the time at which this client last created or tagged a queue, by ARN.
	tagTimes sync.Map

	account struct {
		sync.Mutex
		id  string
		err error
	}
	// droppedAttributes names the attributes that an emulator drops. It is nil on AWS.
	droppedAttributes atomic.Pointer[[]string]
	// ignoresRegion is true if an emulator ignores the region of requests.
	ignoresRegion atomic.Bool
}

// timing holds the polling intervals and time limits.
type timing struct {
	// initialPause and maxPause are the initial and maximum pauses between reads that wait for a write to become visible.
	initialPause, maxPause time.Duration
	// recreatePause is the pause between tries to reuse the name of a deleted queue.
	recreatePause time.Duration
	// propagation is how long AWS may take to recognise a new role, queue or tag.
	propagation time.Duration
	// countPause is the pause between two message counts.
	countPause time.Duration
}

// New makes a client. It reads configuration and makes no request.
func New(ctx context.Context, cfg Config) (*Client, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	awsConfig, err := cfg.load(ctx)
	if err != nil {
		return nil, err
	}
	discardLog := func(context.Context, string, map[string]any) {}
	if cfg.Logf == nil {
		cfg.Logf = discardLog
	}
	if cfg.Progressf == nil {
		cfg.Progressf = discardLog
	}
	c := &Client{
		cfg: cfg, aws: awsConfig, requestSlots: make(chan struct{}, maxConcurrentRequests),
		timing: timing{
			initialPause: 500 * time.Millisecond, maxPause: 5 * time.Second, recreatePause: 5 * time.Second,
			propagation: time.Minute, countPause: 5 * time.Second,
		},
	}
	c.sqs = sqs.NewFromConfig(awsConfig, sqsapi.ReportTLSAlerts, func(o *sqs.Options) {
		c.endpoint = cfg.setEndpoint(o)
		sqsapi.RetryThrottled(cfg.ThrottledAttempts)(o)
		o.Retryer = &failFastRetryer{Retryer: o.Retryer, hasResponded: &c.hasResponded}
		o.APIOptions = append(o.APIOptions, awsmiddleware.AddUserAgentKeyValue(defaultSession, cfg.UserAgentVersion),
			c.addMiddleware)
	})
	return c, nil
}

// Region is the region that queues are in.
func (c *Client) Region() string { return c.aws.Region }

// Endpoint returns the custom address of SQS, or "" if the region's default is used.
func (c *Client) Endpoint() string { return c.endpoint }

// addMiddleware adds an SDK middleware that limits the number of concurrent requests, and logs each request.
func (c *Client) addMiddleware(stack *middleware.Stack) error {
	return stack.Initialize.Add(middleware.InitializeMiddlewareFunc("redeliver",
		func(ctx context.Context, in middleware.InitializeInput, next middleware.InitializeHandler) (middleware.InitializeOutput, middleware.Metadata, error) {
			select {
			case c.requestSlots <- struct{}{}:
				defer func() { <-c.requestSlots }()
			case <-ctx.Done():
				return middleware.InitializeOutput{}, middleware.Metadata{}, ctx.Err()
			}
			start := time.Now()
			out, metadata, err := next.HandleInitialize(ctx, in)
			var response *smithyhttp.ResponseError
			if err == nil || errors.As(err, &response) && response.HTTPStatusCode() != 0 {
				c.hasResponded.Store(true)
			}
			fields := map[string]any{"operation": awsmiddleware.GetOperationName(ctx), "duration": time.Since(start).String()}
			if err != nil {
				fields["error"] = reason(err)
			}
			c.cfg.Logf(ctx, "SQS request", fields)
			return out, metadata, err
		}), middleware.Before)
}

// ErrNoAccount means that neither the credentials nor STS gave the account id.
var ErrNoAccount = errors.New("the account id is not known")

// Account returns the id of the account that owns the queues. It comes from the credentials or from STS, which is asked
// once. A configured id must match it. SQS does not allow managing another account's queues, reports most of them as
// missing, and creates new queues in the account of the credentials.
func (c *Client) Account(ctx context.Context) (string, error) {
	c.account.Lock()
	defer c.account.Unlock()
	if c.account.id == "" && c.account.err == nil {
		id, err := c.findAccount(ctx)
		if err == nil {
			err = c.checkRestrictions(ctx, id)
		}
		if err != nil && ctx.Err() != nil {
			return "", err // not cached: the next caller has its own context
		}
		c.account.id, c.account.err = id, err
	}
	return c.account.id, c.account.err
}

// accountTimeout bounds the check of a configured account. If the check times out, [Client.checkAccount] asks SQS
// before a queue is created or reported as missing.
const accountTimeout = 10 * time.Second

// emulatorAccount is the usual account of emulators. No account of AWS has this id.
const emulatorAccount = "000000000000"

// accountError says that the credentials do not, or may not, belong to the configured account.
type accountError string

func (e accountError) Error() string { return string(e) }

func (c *Client) wrongAccountError(id string) error {
	return accountError(fmt.Sprintf("the credentials belong to account %[1]s, but account_id is %[2]s, "+
		"so nothing was read or changed; use credentials of account %[2]s (profile, assume_role), or set account_id to %[1]s", id, c.cfg.Account))
}

func (c *Client) findAccount(ctx context.Context) (string, error) {
	configuredID := c.cfg.Account
	if configuredID == "" {
		return c.lookUpAccount(ctx)
	}
	if c.isEmulator() {
		// Leave any other account id to be confirmed later, because the endpoint may be a proxy for AWS.
		c.isAccountUnconfirmed.Store(configuredID != emulatorAccount)
		return configuredID, nil
	}
	timeoutCtx, cancel := context.WithTimeout(ctx, accountTimeout)
	defer cancel()
	switch id, err := c.lookUpAccount(timeoutCtx); {
	case ctx.Err() != nil:
		return "", ctx.Err()
	case err != nil:
		c.isAccountUnconfirmed.Store(true)
		c.cfg.Logf(ctx, "the account of the credentials is not known; assuming account_id", map[string]any{
			"account_id": configuredID, "error": err.Error(),
		})
	case id != configuredID:
		return "", c.wrongAccountError(id)
	}
	return configuredID, nil
}

// checkRestrictions refuses an account that the lists of allowed and forbidden accounts rule out.
func (c *Client) checkRestrictions(ctx context.Context, id string) error {
	const refusal = "account %s is %s, so nothing was read or changed; " +
		"use credentials of another account (profile, assume_role), or correct the list"

	allowed := c.cfg.AllowedAccounts
	forbidden := c.cfg.ForbiddenAccounts
	switch {
	case len(allowed) == 0 && len(forbidden) == 0:
		return nil
	case slices.Contains(forbidden, id):
		return accountError(fmt.Sprintf(refusal, id, "in forbidden_account_ids"))
	case len(allowed) > 0 && !slices.Contains(allowed, id):
		return accountError(fmt.Sprintf(refusal, id, "not in allowed_account_ids"))
	}

	if err := c.checkAccount(ctx, false); err != nil {
		return err
	}
	if c.isAccountUnconfirmed.Load() && !c.isEmulator() {
		return accountError("neither STS nor sqs:ListQueues confirmed the account of the credentials, so " +
			"allowed_account_ids and forbidden_account_ids cannot be checked; " +
			"check the credentials, and make STS reachable (endpoints.sts, sts_region)")
	}
	return nil
}

// checkAccount checks that the credentials belong to the configured account, if that is still unconfirmed. It lists one
// queue, and reads the account id from its URL. If SQS lists none, that is an error only if needsProof is true.
func (c *Client) checkAccount(ctx context.Context, needsProof bool) error {
	if !c.isAccountUnconfirmed.Load() {
		return nil
	}
	list, err := c.sqs.ListQueues(ctx, &sqs.ListQueuesInput{MaxResults: aws.Int32(1)})
	switch {
	case err == nil && len(list.QueueUrls) > 0:
		if id, _, _ := strings.Cut(accountAndName(list.QueueUrls[0]), "/"); id != c.cfg.Account {
			return c.wrongAccountError(id)
		}
		c.isAccountUnconfirmed.Store(false)
	case needsProof && c.isAccountUnconfirmed.Load():
		return accountError(fmt.Sprintf("SQS says that the queue does not exist, but it also says so to credentials of another account. "+
			"Neither STS nor sqs:ListQueues confirmed that the credentials belong to account %s, so the queue does not count as deleted. "+
			"Check the credentials and make STS reachable. If the queue is really gone, remove it from the state (terraform state rm)", c.cfg.Account))
	}
	return nil
}

// isEmulator reports whether the endpoint is outside AWS, and neither the credentials nor STS can be expected to know its account.
func (c *Client) isEmulator() bool {
	return c.endpoint != "" && !isAWS(c.endpoint) &&
		(c.cfg.Account == emulatorAccount || c.cfg.Network.stsClient(c.aws).Options().BaseEndpoint == nil)
}

func (c *Client) lookUpAccount(ctx context.Context) (string, error) {
	hint := `set sqs = { account_id = "..." } in the provider block`
	if c.endpoint != "" && !isAWS(c.endpoint) {
		hint += " (123456789012 on moto, and 000000000000 on most other emulators)"
	}
	credentials, credentialsErr := c.aws.Credentials.Retrieve(ctx)
	if credentialsErr == nil && credentials.AccountID != "" {
		return credentials.AccountID, nil
	}
	if c.isEmulator() {
		return "", fmt.Errorf("%w: %s is not an AWS endpoint, so STS cannot identify its account; %s",
			ErrNoAccount, c.endpoint, hint)
	}
	start := time.Now()
	answer, err := c.cfg.Network.stsClient(c.aws).GetCallerIdentity(ctx, &sts.GetCallerIdentityInput{})
	c.cfg.Logf(ctx, "STS request", map[string]any{"operation": "GetCallerIdentity", "duration": time.Since(start).String()})
	if err != nil && (credentialsErr != nil || rejectsCredentials(err)) { // account_id would not help
		return "", fmt.Errorf("%w: the STS request failed: %w", ErrNoAccount, requestError("", err))
	}
	if err != nil {
		return "", fmt.Errorf("%w: the STS request failed: %w; %s", ErrNoAccount, requestError("", err), hint)
	}
	return aws.ToString(answer.Account), nil
}

// isAWS reports whether an endpoint belongs to AWS, so that AWS's STS can identify the account.
func isAWS(endpoint string) bool {
	u, err := url.Parse(endpoint)
	domains := []string{".amazonaws.com", ".amazonaws.com.cn", ".api.aws"}
	return err == nil && slices.ContainsFunc(domains, func(d string) bool { return strings.HasSuffix(u.Hostname(), d) })
}
