package sqsadmin

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials/stscreds"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	"github.com/aws/aws-sdk-go-v2/service/sts/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// AssumeRole is a role to assume, with the parameters of its session. Empty fields have the SDK's defaults.
type AssumeRole struct {
	ARN, SessionName string
	Duration         time.Duration
	Policy           string
	PolicyARNs       []string

	// A web identity has none of the following.
	ExternalID, SourceIdentity string
	Tags                       map[string]string
	TransitiveTagKeys          []string
}

func (r AssumeRole) credentials(client *sts.Client) aws.CredentialsProvider {
	return aws.NewCredentialsCache(stscreds.NewAssumeRoleProvider(client, r.ARN, func(o *stscreds.AssumeRoleOptions) {
		o.RoleSessionName = cmp.Or(r.SessionName, defaultSession)
		o.Duration = r.Duration
		o.Policy = nilIfEmpty(r.Policy)
		o.PolicyARNs = r.policyDescriptors()
		o.ExternalID = nilIfEmpty(r.ExternalID)
		o.SourceIdentity = nilIfEmpty(r.SourceIdentity)
		o.TransitiveTagKeys = r.TransitiveTagKeys

		for _, key := range slices.Sorted(maps.Keys(r.Tags)) {
			o.Tags = append(o.Tags, types.Tag{Key: aws.String(key), Value: aws.String(r.Tags[key])})
		}
	}))
}

func (r AssumeRole) policyDescriptors() (descriptors []types.PolicyDescriptorType) {
	for _, arn := range r.PolicyARNs {
		descriptors = append(descriptors, types.PolicyDescriptorType{Arn: aws.String(arn)})
	}
	return descriptors
}

func nilIfEmpty(text string) *string {
	if text == "" {
		return nil
	}
	return &text
}

// WebIdentity is a role to assume with an OIDC token. Token outranks TokenFile, which is read for each session.
type WebIdentity struct {
	Role             AssumeRole
	Token, TokenFile string
}

// GetIdentityToken implements [stscreds.IdentityTokenRetriever].
func (w WebIdentity) GetIdentityToken() ([]byte, error) {
	if w.Token != "" {
		return []byte(w.Token), nil
	}
	return stscreds.IdentityTokenFile(w.TokenFile).GetIdentityToken()
}

func (w WebIdentity) validate() error {
	if w.Role.ARN != "" && w.Token == "" && w.TokenFile == "" {
		return topology.Attribute("assume_role_with_web_identity").Errorf("has no token: " +
			"set web_identity_token or web_identity_token_file")
	}
	return nil
}

func (w WebIdentity) credentials(client *sts.Client) aws.CredentialsProvider {
	role := stscreds.NewWebIdentityRoleProvider(client, w.Role.ARN, w, func(o *stscreds.WebIdentityRoleOptions) {
		o.RoleSessionName = cmp.Or(w.Role.SessionName, defaultSession)
		o.Duration = w.Role.Duration
		o.Policy = nilIfEmpty(w.Role.Policy)
		o.PolicyARNs = w.Role.policyDescriptors()
	})
	return aws.NewCredentialsCache(role)
}
