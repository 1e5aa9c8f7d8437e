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

// Client is a client of the SDK, with the connections that this package has opened for it.
type Client struct {
	*sqs.Client
	// transport is nil if the application owns the connections.
	transport *http.Transport
}

// CloseIdle closes the client's own idle connections, each of which has two goroutines. The client stays usable.
func (c Client) CloseIdle() {
	if c.transport != nil {
		c.transport.CloseIdleConnections()
	}
}

// NewClient returns the configured client, or makes one for the manifest's region.
func NewClient(ctx context.Context, manifest topology.Manifest, cfg ClientConfig) (c Client, err error) {
	region := ""
	if parts := strings.Split(manifest.WorkQueue.ARN, ":"); len(parts) > 3 { // arn:partition:sqs:region:account:name
		region = parts[3]
	}
	switch {
	case cfg.Client != nil && (cfg.AWS != nil || cfg.Region != "" || cfg.Endpoint != ""):
		return c, errors.New("Client is set together with AWS, Region or Endpoint: set either Client or the others")
	case cfg.Client != nil:
		return Client{Client: cfg.Client}, nil
	case cfg.Region != "" && region != "" && cfg.Region != region:
		return c, fmt.Errorf("the configured Region is %q, but the manifest's queue %s is in %q: leave Region unset, "+
			"or use the manifest of the other region", cfg.Region, manifest.WorkQueue.ARN, region)
	}
	var settings aws.Config
	if cfg.AWS != nil {
		settings = cfg.AWS.Copy()
	} else {
		// Only the rare requests for credentials use this client, and nothing could close their connections.
		once := awshttp.NewBuildableClient().WithTransportOptions(func(t *http.Transport) { t.DisableKeepAlives = true })
		login := awslogin.Login{DefaultRegion: cmp.Or(cfg.Region, region)}
		if settings, err = awslogin.Load(ctx, login, config.WithHTTPClient(once)); err != nil {
			return c, fmt.Errorf("configuring the AWS SDK: %w", err)
		}
	}
	settings.Region = cmp.Or(cfg.Region, region, settings.Region)
	c.Client = sqs.NewFromConfig(settings, func(o *sqs.Options) {
		if cfg.Endpoint != "" {
			o.BaseEndpoint = aws.String(cfg.Endpoint)
		}
		// The SDK copies its own kind of client for each service, and cannot close that copy.
		if template, ok := o.HTTPClient.(*awshttp.BuildableClient); ok {
			t := template.GetTransport()
			t.MaxIdleConnsPerHost = max(t.MaxIdleConnsPerHost, maxIdleConns)
			t.DisableKeepAlives = t.DisableKeepAlives && cfg.AWS != nil
			c.transport, o.HTTPClient = t, &http.Client{
				Transport: t, Timeout: template.GetTimeout(),
				CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
			}
		}
	}, sqsapi.ReportTLSAlerts, sqsapi.KeepCustomEndpoint)
	return c, nil
}
