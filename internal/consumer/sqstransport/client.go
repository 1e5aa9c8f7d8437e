package sqstransport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/sqs"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/awslogin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/sqs/sqsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// ClientConfig has the connection fields of the public configurations.
type ClientConfig struct {
	AWS              *aws.Config
	Client           *sqs.Client
	Region, Endpoint string
}

// maxIdleConns is the size of the idle connection pool, which matches the number of concurrent requests.
const maxIdleConns = 64

// NewClient returns the configured client, or makes one for the manifest's region.
func NewClient(ctx context.Context, manifest topology.Manifest, cfg ClientConfig) (*sqs.Client, error) {
	region := ""
	if parts := strings.Split(manifest.WorkQueue.ARN, ":"); len(parts) > 3 { // arn:partition:sqs:region:account:name
		region = parts[3]
	}
	switch {
	case cfg.Client != nil && (cfg.AWS != nil || cfg.Region != "" || cfg.Endpoint != ""):
		//nolint:staticcheck // a field's name
		return nil, errors.New("Client is set together with AWS, Region or Endpoint: set either Client or the others")
	case cfg.Client != nil:
		return cfg.Client, nil
	case cfg.Region != "" && region != "" && cfg.Region != region:
		return nil, fmt.Errorf("the configured Region is %q, but the manifest's queue %s is in %q: leave Region unset, "+
			"or use the manifest of the other region", cfg.Region, manifest.WorkQueue.ARN, region)
	}
	var settings aws.Config
	if cfg.AWS != nil {
		settings = cfg.AWS.Copy()
		if settings.HTTPClient == nil {
			settings.HTTPClient = PooledHTTPClient()
		}
	} else {
		var err error
		if settings, err = awslogin.Load(ctx, config.WithHTTPClient(PooledHTTPClient())); err != nil {
			return nil, fmt.Errorf("configuring the AWS SDK: %w", err)
		}
	}
	settings.Region = cmp.Or(cfg.Region, region, settings.Region)
	return sqs.NewFromConfig(settings, sqsapi.ReportTLSAlerts, func(o *sqs.Options) {
		if cfg.Endpoint != "" {
			o.BaseEndpoint = aws.String(cfg.Endpoint)
		}
	}), nil
}

// PooledHTTPClient returns the SDK's HTTP client with enough idle connections for a consumer.
func PooledHTTPClient() *awshttp.BuildableClient {
	return awshttp.NewBuildableClient().WithTransportOptions(func(t *http.Transport) {
		t.MaxIdleConns, t.MaxIdleConnsPerHost = maxIdleConns, maxIdleConns
	})
}
