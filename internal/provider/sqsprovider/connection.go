package sqsprovider

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/feature/ec2/imds"
	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/sqs/sqsadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

const webIdentityKey = "assume_role_with_web_identity"

// isConnectionKnown reports whether every setting of the client is known.
func (s settings) isConnectionKnown() bool {
	for name, value := range s {
		if name != "default_tags" && !tfutil.FullyKnown(value) {
			return false
		}
	}
	return true
}

// clientConfig converts the attribute sqs. After an error, the result still has the valid settings.
func (s settings) clientConfig(getenv func(string) string) (sqsadmin.Config, error) {
	role, roleErr := s.role("assume_role")
	identity, identityErr := s.webIdentity(getenv)
	metadata, metadataErr := s.metadata()
	network, networkErr := s.network()
	retryMode, retryErr := s.retryMode()
	ignored := s.block("ignore_tags")

	cfg := sqsadmin.Config{
		Region:            s.text("region"),
		Profile:           s.text("profile"),
		Endpoint:          s.text("endpoint"),
		AccessKey:         s.text("access_key"),
		SecretKey:         s.text("secret_key"),
		SessionToken:      s.text("session_token"),
		AssumeRole:        role,
		WebIdentity:       identity,
		ConfigFiles:       s.paths("shared_config_files"),
		CredentialsFiles:  s.paths("shared_credentials_files"),
		Metadata:          metadata,
		Network:           network,
		RetryMode:         retryMode,
		Account:           s.text("account_id"),
		AllowedAccounts:   s.texts("allowed_account_ids"),
		ForbiddenAccounts: s.texts("forbidden_account_ids"),
		IgnoreTags:        sqsadmin.IgnoreTags{Keys: ignored.texts("keys"), Prefixes: ignored.texts("key_prefixes")},
	}
	if cfg.AccessKey != "" {
		cfg.SessionToken = cmp.Or(cfg.SessionToken, s.text("token"))
	}
	if retries, _ := s["max_retries"].(types.Int64); !retries.IsNull() {
		cfg.MaxRetries = new(int(retries.ValueInt64()))
	}

	applyEnvironment(&cfg, getenv)

	return cfg, errors.Join(roleErr, identityErr, metadataErr, networkErr, retryErr, cfg.Validate())
}

// warnOfUnused warns of credentials that lack their other half.
func (s settings) warnOfUnused(cfg sqsadmin.Config, diags *diag.Diagnostics) {
	const effect = " The provider uses the other credentials that it finds, which may belong to another account."

	if s.text("token") != "" && cfg.AccessKey == "" {
		diags.AddWarning("The setting sqs.token is ignored", "Set access_key and secret_key too."+effect)
	}

	// Terraform drops a misspelled key, so null may be an accident. An error says the same if the block names a session.
	isRefused := cfg.AssumeRole.SessionName != "" || cfg.AssumeRole.ExternalID != ""
	if arn := s.block("assume_role")["role_arn"]; arn != nil && arn.IsNull() && !isRefused {
		diags.AddWarning("The setting sqs.assume_role is ignored", `Set its role_arn, or "" for no role.`+effect)
	}

	identity := s.block(webIdentityKey)
	hasToken := identity.text("web_identity_token") != "" || identity.text("web_identity_token_file") != ""
	if hasToken && cfg.WebIdentity.Role.ARN == "" {
		diags.AddWarning("The setting sqs.assume_role_with_web_identity is ignored", "Set its role_arn."+effect)
	}
}

func (s settings) role(name string) (sqsadmin.AssumeRole, error) {
	block, ok := blockOf(s[name])
	if !ok {
		return sqsadmin.AssumeRole{}, fmt.Errorf(`%s is not an object: write { role_arn = "..." }`, name)
	}

	// An empty role_arn turns the role off, whatever else the block has.
	if arn := block.optionalText("role_arn"); name == "assume_role" && arn != nil && *arn == "" {
		return sqsadmin.AssumeRole{}, nil
	}

	role := sqsadmin.AssumeRole{
		ARN:               block.text("role_arn"),
		SessionName:       block.text("session_name"),
		Policy:            block.text("policy"),
		PolicyARNs:        block.texts("policy_arns"),
		ExternalID:        block.text("external_id"),
		SourceIdentity:    block.text("source_identity"),
		Tags:              map[string]string{},
		TransitiveTagKeys: block.texts("transitive_tag_keys"),
	}
	for key, value := range block.block("tags") {
		if !value.IsNull() {
			role.Tags[key] = textOf(value)
		}
	}

	if text := block.text("duration"); text != "" {
		duration, err := time.ParseDuration(text)
		if err != nil || duration < 15*time.Minute || duration > 12*time.Hour {
			return role, fmt.Errorf(`%s.duration is %q: set a duration from "15m" to "12h"`, name, text)
		}
		role.Duration = duration
	}
	return role, nil
}

func (s settings) webIdentity(getenv func(string) string) (sqsadmin.WebIdentity, error) {
	role, err := s.role(webIdentityKey)
	block := s.block(webIdentityKey)
	identity := sqsadmin.WebIdentity{
		Role:      role,
		Token:     block.text("web_identity_token"),
		TokenFile: expandPath(block.text("web_identity_token_file")),
	}

	// The environment completes a block. It turns an empty block on only with a variable that the SDK does not read.
	isOn := block != nil && getenv(webIdentityTokenVar) != ""
	for name := range block {
		isOn = isOn || len(block.texts(name)) > 0
	}
	if !isOn {
		return identity, err
	}

	identity.Role.ARN = cmp.Or(role.ARN, getenv("AWS_ROLE_ARN"))
	identity.Role.SessionName = cmp.Or(role.SessionName, getenv("AWS_ROLE_SESSION_NAME"))
	if identity.TokenFile == "" {
		identity.Token = cmp.Or(identity.Token, getenv(webIdentityTokenVar))
		identity.TokenFile = getenv("AWS_WEB_IDENTITY_TOKEN_FILE")
	}
	return identity, err
}

func (s settings) network() (sqsadmin.Network, error) {
	endpoints, ok := blockOf(s["endpoints"])
	if !ok {
		return sqsadmin.Network{}, errors.New(`endpoints is not an object: write { sqs = "https://..." }`)
	}

	return sqsadmin.Network{
		SQS:        endpoints.text("sqs"),
		STS:        endpoints.text("sts"),
		SSO:        endpoints.text("sso"),
		SSOOIDC:    endpoints.text("ssooidc"),
		STSRegion:  s.text("sts_region"),
		FIPS:       s.isTrue("use_fips_endpoint"),
		DualStack:  s.isTrue("use_dualstack_endpoint"),
		HTTPProxy:  s.optionalText("http_proxy"),
		HTTPSProxy: s.optionalText("https_proxy"),
		NoProxy:    s.text("no_proxy"),
		CABundle:   expandPath(s.text("custom_ca_bundle")),
		Insecure:   s.isTrue("insecure"),
	}, nil
}

func (s settings) metadata() (sqsadmin.Metadata, error) {
	metadata := sqsadmin.Metadata{Endpoint: s.text("ec2_metadata_service_endpoint")}

	mode := s.text("ec2_metadata_service_endpoint_mode")
	if err := metadata.Mode.SetFromString(mode); err != nil {
		return metadata, fmt.Errorf("ec2_metadata_service_endpoint_mode is %q: set IPv4 or IPv6", mode)
	}

	text := cmp.Or(s.text("skip_metadata_api_check"), "false")
	skips, err := strconv.ParseBool(text)
	if err != nil {
		return metadata, topology.Attribute("skip_metadata_api_check").Errorf("is %q: set true or false", text)
	}
	if skips {
		metadata.State = imds.ClientDisabled
	}
	return metadata, nil
}

func (s settings) retryMode() (aws.RetryMode, error) {
	switch mode := aws.RetryMode(s.text("retry_mode")); mode {
	case "", aws.RetryModeStandard, aws.RetryModeAdaptive:
		return mode, nil
	default:
		return "", topology.Attribute("retry_mode").Errorf("is %q: set standard or adaptive", mode)
	}
}
