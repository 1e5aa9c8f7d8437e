package sqsadmin

import (
	"bytes"
	"context"
	"os"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/feature/ec2/imds"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/awslogin"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Metadata has the settings of the instance metadata service. Empty fields come from the SDK's sources.
type Metadata struct {
	Endpoint string
	Mode     imds.EndpointModeState
	State    imds.ClientEnableState
}

// loadSources reads the SDK's sources, with the configuration's overrides.
func (cfg Config) loadSources(ctx context.Context) (aws.Config, error) {
	login := awslogin.Login{Region: cfg.Region, Profile: cfg.Profile, MFA: cfg.MFA}
	awsConfig, err := awslogin.Load(ctx, login, cfg.override)
	if err != nil || cfg.Network.STSRegion == "" {
		return awsConfig, err
	}

	// The SDK assumes a profile's role in the region that it is loaded with.
	login.Region = cfg.Network.STSRegion
	forSTS, err := awslogin.Load(ctx, login, cfg.override)
	awsConfig.Credentials = forSTS.Credentials
	return awsConfig, err
}

func (cfg Config) override(o *config.LoadOptions) error {
	o.SharedConfigFiles = cfg.ConfigFiles
	o.SharedCredentialsFiles = cfg.CredentialsFiles
	o.RetryMode = cfg.RetryMode

	o.EC2IMDSEndpoint = cfg.Metadata.Endpoint
	o.EC2IMDSEndpointMode = cfg.Metadata.Mode
	o.EC2IMDSClientEnableState = cfg.Metadata.State

	switch {
	case cfg.WebIdentity.Role.ARN != "":
		o.Credentials = aws.AnonymousCredentials{} // the token is the only proof that STS needs
	case cfg.AccessKey != "":
		o.Credentials = credentials.NewStaticCredentialsProvider(cfg.AccessKey, cfg.SecretKey, cfg.SessionToken)
	}

	if cfg.Network.CABundle != "" {
		bundle, err := os.ReadFile(cfg.Network.CABundle)
		if err != nil {
			return topology.Attribute("custom_ca_bundle").Errorf("must be the path of a PEM file: %w", err)
		}
		o.CustomCABundle = bytes.NewReader(bundle)
	}

	cfg.Network.override(o)
	return nil
}
