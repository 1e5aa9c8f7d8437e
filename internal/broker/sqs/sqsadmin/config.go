package sqsadmin

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/awslogin"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// DefaultMaxRetries is how often a request is retried if neither the configuration nor AWS_MAX_ATTEMPTS sets a limit.
const DefaultMaxRetries = 10

// requestTimeout is how long one try of a request may take. No control-plane request uses long polling.
const requestTimeout = 15 * time.Second

// defaultSession is the default session name for an assumed role.
const defaultSession = "terraform-provider-redeliver"

// Config says how to reach SQS. Unset fields come from the AWS SDK's usual sources: environment variables (AWS_REGION,
// AWS_PROFILE, AWS_ACCESS_KEY_ID, AWS_ENDPOINT_URL_SQS, ...), the shared configuration files, and the machine's own
// credentials.
type Config struct {
	// Region is the region that queues are in.
	Region string
	// Profile names a profile of the shared configuration files.
	Profile string
	// Endpoint replaces the region's default address of SQS, for a VPC endpoint or an emulator.
	Endpoint string
	// AccessKey, SecretKey and SessionToken are credentials. The first two go together; temporary credentials also need
	// SessionToken.
	AccessKey, SecretKey, SessionToken string
	// AssumeRole is a role to assume with the credentials. It is unused if its ARN is empty.
	AssumeRole AssumeRole
	// WebIdentity replaces the other sources of credentials, if it has a role. AssumeRole applies after it.
	WebIdentity WebIdentity
	// ConfigFiles and CredentialsFiles replace the SDK's shared files.
	ConfigFiles, CredentialsFiles []string
	// MFA asks for the code of an AWS profile. It is nil without a terminal.
	MFA *awslogin.MFA
	// Metadata says how to reach the instance metadata service.
	Metadata Metadata
	// Network says how to reach AWS.
	Network Network
	// RetryMode is "standard" or "adaptive".
	RetryMode aws.RetryMode
	// AllowedAccounts and ForbiddenAccounts restrict the account, unless they are empty.
	AllowedAccounts, ForbiddenAccounts []string
	// Account is the id of the account that queues belong to. If it is "", the client looks it up.
	Account string
	// MaxRetries is how often a request is sent again; nil is the default.
	MaxRetries *int
	// ThrottledAttempts, if it is higher, is how often a throttled request is sent.
	ThrottledAttempts int
	// IgnoreTags are queue tags that other tools manage.
	IgnoreTags IgnoreTags
	// UserAgentVersion is the product's version, for the User-Agent header.
	UserAgentVersion string
	// Logf logs every request, and Progressf every poll during a wait. Both may be nil. They never get secrets.
	Logf, Progressf func(ctx context.Context, msg string, fields map[string]any)
}

// IgnoreTags names tags that the client does not set, return or remove, by key or by key prefix.
type IgnoreTags struct{ Keys, Prefixes []string }

// Match reports whether a tag is ignored.
func (i IgnoreTags) Match(key string) bool {
	return slices.Contains(i.Keys, key) || slices.ContainsFunc(i.Prefixes, func(prefix string) bool { return strings.HasPrefix(key, prefix) })
}

// Validate rejects an unusable configuration.
func (cfg Config) Validate() error {
	switch {
	case cfg.AccessKey == "" && cfg.SecretKey != "":
		return topology.Attribute("secret_key").Errorf(
			"is given without access_key: give both, or neither to use the credentials that the AWS SDK finds")
	case cfg.AccessKey != "" && cfg.SecretKey == "":
		return topology.Attribute("access_key").Errorf(
			"is given without secret_key: give both, or neither to use the credentials that the AWS SDK finds")
	case cfg.SessionToken != "" && cfg.AccessKey == "":
		return topology.Attribute("session_token").Errorf(
			"is given without access_key and secret_key: give all three, or remove session_token")
	case cfg.AssumeRole.ARN == "" && (cfg.AssumeRole.SessionName != "" || cfg.AssumeRole.ExternalID != ""):
		return topology.Attribute("assume_role").Errorf(`has no role_arn: set it, or set role_arn = "" for no role`)
	case cfg.Account != "" && (len(cfg.Account) != accountDigits || strings.Trim(cfg.Account, "0123456789") != ""):
		return topology.Attribute("account_id").Errorf(
			"%q is not an AWS account id, which has %d digits", cfg.Account, accountDigits)
	}

	return errors.Join(validateEndpoint("endpoint", cfg.Endpoint), cfg.Network.validate(), cfg.WebIdentity.validate())
}

func validateEndpoint(name, endpoint string) error {
	if endpoint == "" {
		return nil
	}

	const example = "https://vpce-0a1b2c3d.sqs.eu-west-1.vpce.amazonaws.com"
	switch u, err := url.Parse(endpoint); {
	case err != nil:
		return fmt.Errorf("%s is not a URL such as %s", name, example)
	case u.User != nil:
		return fmt.Errorf("%s contains credentials, which SQS does not accept in a URL: "+
			"use access_key and secret_key", name)
	case u.Host == "" || u.Scheme != "http" && u.Scheme != "https":
		return fmt.Errorf("%s %q is not a URL such as %s", name, endpoint, example)
	}
	return nil
}

// accountDigits is the length of an account id.
const accountDigits = 12

// load completes the configuration from the AWS SDK's sources. It makes no request.
func (cfg Config) load(ctx context.Context) (aws.Config, error) {
	awsConfig, err := cfg.loadSources(ctx)
	if err != nil {
		return awsConfig, fmt.Errorf("cannot read the configuration of the AWS SDK: %w", err)
	}
	if awsConfig.Region == "" {
		return awsConfig, errors.New("no region is configured: set sqs = { region = \"...\" } in the provider block, " +
			"or the environment variable AWS_REGION, or a profile that has one")
	}
	switch {
	case cfg.MaxRetries != nil:
		awsConfig.RetryMaxAttempts = *cfg.MaxRetries + 1
	case awsConfig.RetryMaxAttempts == 0:
		awsConfig.RetryMaxAttempts = DefaultMaxRetries + 1
	}

	if cfg.WebIdentity.Role.ARN != "" {
		awsConfig.Credentials = cfg.WebIdentity.credentials(cfg.Network.stsClient(awsConfig))
	}
	if cfg.AssumeRole.ARN != "" {
		awsConfig.Credentials = cfg.AssumeRole.credentials(cfg.Network.stsClient(awsConfig))
	}
	return awsConfig, nil
}
