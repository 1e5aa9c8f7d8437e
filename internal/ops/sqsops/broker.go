// Package sqsops operates topics on Amazon SQS. It reads the state of queues from the control plane, and receives,
// sends and deletes messages.
//
//	broker.go    the clients, one for each region
//	status.go    Verify and Status
//	messages.go  Peek, Move and Purge
//	read.go      the queues of a region
//	discover.go  the topics of a region
//	audit.go     Audit
//	check.go     Verify and Audit for the web page
package sqsops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sqs"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/awslogin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/sqs/sqsadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/sqs/sqsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

// maxRetries is how often a control-plane request is retried. It is low because a user is waiting.
const maxRetries = 3

// throttledAttempts take about a minute.
const throttledAttempts = 30

// Access holds the connection settings of Amazon SQS. Empty settings come from the AWS SDK's default sources.
type Access struct {
	// Region is the region of all topics; if it is empty, each manifest supplies its region.
	Region, Profile, Endpoint string
	// Prefix limits discovery to the queues whose names start with it, and their dead-letter queues.
	Prefix string
	// Version is the version of redeliver.
	Version string
	// MFA asks for the code of an AWS profile. It is nil without a terminal.
	MFA *awslogin.MFA
}

func (a Access) login(region string) awslogin.Login {
	return awslogin.Login{Region: region, Profile: a.Profile, MFA: a.MFA}
}

// Broker is Amazon SQS. It is safe for concurrent use.
type Broker struct {
	access Access

	mu      sync.Mutex
	regions map[string]*Region

	// lastPoll has the queues that the last call of Statuses read.
	lastPoll atomic.Pointer[queueReads]
}

// Region is Amazon SQS in one region.
type Region struct {
	Name   string
	Client *sqs.Client
	Admin  *sqsadmin.Client

	// deniedTags has the URLs of the queues whose tags the user may not read.
	deniedTags sync.Map
}

// New returns a broker. It loads no AWS configuration until a topic is opened.
func New(access Access) *Broker { return &Broker{access: access, regions: map[string]*Region{}} }

// Open binds a manifest to its region.
func (b *Broker) Open(ctx context.Context, m topology.Manifest) (ops.Topic, error) {
	r, err := b.Region(ctx, cmp.Or(b.access.Region, ops.PlaceOf(m).Scope))
	if err != nil {
		return nil, err
	}
	return newTopic(r, m), nil
}

// AWSConfig loads the settings for a consumer of a topic. The caller applies the endpoint.
func (b *Broker) AWSConfig(ctx context.Context, m topology.Manifest) (aws.Config, Access, error) {
	// Call Region first, because it validates the settings and resolves the region's name.
	r, err := b.Region(ctx, cmp.Or(b.access.Region, ops.PlaceOf(m).Scope))
	if err != nil {
		return aws.Config{}, Access{}, err
	}
	settings, err := awslogin.Load(ctx, b.access.login(r.Name))
	if err != nil {
		err = fmt.Errorf("cannot load the AWS configuration: %w", err)
	}
	return settings, b.access, err
}

// Close does nothing: the SDK's connections end by themselves.
func (b *Broker) Close() {}

// Region returns a region's clients, and creates them on first use without sending a request. An empty name means
// [Access.Region], or else the region of the environment or the profile.
func (b *Broker) Region(ctx context.Context, name string) (*Region, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	name = cmp.Or(name, b.access.Region)
	if r, ok := b.regions[name]; ok {
		return r, nil
	}
	access, retries := b.access, maxRetries
	settings, err := awslogin.Load(ctx, access.login(name))
	if err != nil {
		return nil, fmt.Errorf("cannot load the AWS configuration: %w", err)
	}
	if settings.Region == "" {
		return nil, errors.New("no AWS region is set: pass --region, set AWS_REGION, or use a profile that has a region")
	}
	cfg := sqsadmin.Config{Region: settings.Region, Profile: access.Profile, Endpoint: access.Endpoint, MaxRetries: &retries, UserAgentVersion: access.Version}
	cfg.ThrottledAttempts = throttledAttempts
	cfg.MFA = access.MFA
	admin, err := sqsadmin.New(ctx, cfg)
	if err != nil {
		return nil, err
	}
	client := sqs.NewFromConfig(settings, sqsapi.ReportTLSAlerts, func(o *sqs.Options) {
		sqsapi.RetryThrottled(throttledAttempts)(o)
		if cfg.Endpoint != "" {
			o.BaseEndpoint = aws.String(cfg.Endpoint)
		}
	}, sqsapi.KeepCustomEndpoint)
	r := &Region{Name: settings.Region, Admin: admin, Client: client}
	b.regions[name] = r
	return r, nil
}

// Attributes reads a queue's attributes. An error has advice in terms of the command's flags.
func (r *Region) Attributes(ctx context.Context, q topology.ManifestQueue) (sqsadmin.LiveQueue, error) {
	live, err := r.Admin.Attributes(ctx, sqsadmin.Address{Name: q.Name, URL: q.URL, ARN: q.ARN})
	r.Admin.Relocate(live.Attributes, q.ARN)
	return live, withAdvice(ctx, q.ARN, err)
}

// withAdvice replaces an error's advice, which is written for the Terraform provider, with advice for the command.
func withAdvice(ctx context.Context, arn string, err error) error {
	if adminErr, ok := errors.AsType[*sqsadmin.Error](err); ok {
		clone := *adminErr
		clone.Advice = Advice(ctx, arn, err)
		return &clone
	}
	return err
}

// Advice returns advice on an error in reading a queue, or "".
func Advice(ctx context.Context, arn string, err error) string {
	denied, _ := sqsapi.Denied(err)
	switch {
	case denied:
		return fmt.Sprintf("the credentials lack %s on %s, or a policy denies it; redeliver permissions --role operator prints what an operator needs", sqstopology.ActionGetAttributes, arn)
	case sqsapi.BadCredentials(err):
		return "the credentials are not valid: check --profile, AWS_PROFILE, or AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"
	case sqsapi.Unanswered(err) && ctx.Err() == nil:
		return "check the credentials (--profile, AWS_PROFILE, AWS_ACCESS_KEY_ID), --region, --endpoint and the network connection"
	}
	return ""
}
