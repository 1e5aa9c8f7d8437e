package sqsadmin

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	"golang.org/x/net/http/httpproxy"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/sqs/sqsapi"
)

// Network has the endpoints and the transport. Empty fields come from the SDK's sources.
type Network struct {
	// SQS, STS, SSO and SSOOIDC replace the addresses of these services. [Config.Endpoint] outranks SQS.
	SQS, STS, SSO, SSOOIDC string
	STSRegion              string
	// FIPS and DualStack select a variant of the default addresses. They do not apply to a custom address.
	FIPS, DualStack bool
	// HTTPProxy and HTTPSProxy are URLs; "" turns the environment's proxy off.
	HTTPProxy, HTTPSProxy *string
	NoProxy               string
	// CABundle is the path of a PEM file.
	CABundle string
	// Insecure skips the verification of certificates.
	Insecure bool
}

func (n Network) validate() error {
	return errors.Join(
		validateEndpoint("endpoints.sqs", n.SQS),
		validateEndpoint("endpoints.sts", n.STS),
		validateEndpoint("endpoints.sso", n.SSO),
		validateEndpoint("endpoints.ssooidc", n.SSOOIDC),
		validateProxy("http_proxy", aws.ToString(n.HTTPProxy)),
		validateProxy("https_proxy", aws.ToString(n.HTTPSProxy)),
	)
}

// validateProxy rejects an address that httpproxy would skip in silence. The address may contain a password.
func validateProxy(name, address string) error {
	if !strings.Contains(address, "://") {
		address = "http://" + address
	}

	if _, err := url.Parse(address); err != nil {
		return fmt.Errorf("%s is not a URL such as http://proxy.example.com:3128", name)
	}
	return nil
}

func (n Network) override(o *config.LoadOptions) {
	o.HTTPClient = awshttp.NewBuildableClient().WithTimeout(requestTimeout).WithTransportOptions(n.setTransport)

	if n.FIPS {
		o.UseFIPSEndpoint = aws.FIPSEndpointStateEnabled
	}
	if n.DualStack {
		o.UseDualStackEndpoint = aws.DualStackEndpointStateEnabled
	}
	if cmp.Or(n.STS, n.SSO, n.SSOOIDC) != "" {
		n.setLoginEndpoints(o)
	}
}

//nolint:staticcheck // only the deprecated resolver reaches the clients that the SDK makes for a profile
func (n Network) setLoginEndpoints(o *config.LoadOptions) {
	byService := map[string]string{"STS": n.STS, "SSO": n.SSO, "SSO OIDC": n.SSOOIDC}

	o.EndpointResolverWithOptions = aws.EndpointResolverWithOptionsFunc(
		func(service, region string, _ ...any) (aws.Endpoint, error) {
			if byService[service] == "" {
				return aws.Endpoint{}, &aws.EndpointNotFoundError{}
			}
			return aws.Endpoint{URL: byService[service], SigningRegion: region, Source: aws.EndpointSourceCustom}, nil
		})
}

func (n Network) setTransport(t *http.Transport) {
	t.TLSClientConfig.InsecureSkipVerify = n.Insecure

	proxyFor := n.proxies(*httpproxy.FromEnvironment()).ProxyFunc()
	t.Proxy = func(r *http.Request) (*url.URL, error) { return proxyFor(r.URL) }
}

// proxies overrides the environment's proxies. As in hashicorp/aws, HTTPS uses HTTPProxy if it has no proxy of its own.
func (n Network) proxies(env httpproxy.Config) *httpproxy.Config {
	if n.HTTPProxy != nil {
		env.HTTPProxy = *n.HTTPProxy
		env.HTTPSProxy = cmp.Or(env.HTTPSProxy, *n.HTTPProxy)
	}
	if n.HTTPSProxy != nil {
		env.HTTPSProxy = *n.HTTPSProxy
	}

	env.NoProxy = cmp.Or(n.NoProxy, env.NoProxy)
	return &env
}

func (n Network) stsClient(awsConfig aws.Config) *sts.Client {
	return sts.NewFromConfig(awsConfig, func(o *sts.Options) {
		o.Region = cmp.Or(n.STSRegion, o.Region)
		if n.STS != "" {
			o.BaseEndpoint = aws.String(n.STS)
		}

		// The SDK refuses FIPS and DualStack with a custom address.
		if o.BaseEndpoint != nil {
			o.EndpointOptions.UseFIPSEndpoint = aws.FIPSEndpointStateDisabled
			o.EndpointOptions.UseDualStackEndpoint = aws.DualStackEndpointStateDisabled
		}
	})
}

// setEndpoint sets the address of SQS, and returns the address for the URLs of queues, or "" for the default.
func (cfg Config) setEndpoint(o *sqs.Options) string {
	inherited := aws.ToString(o.BaseEndpoint)
	endpoint := cmp.Or(cfg.Endpoint, cfg.Network.SQS, inherited)
	if endpoint == "" {
		return ""
	}

	o.BaseEndpoint = aws.String(endpoint)
	sqsapi.KeepCustomEndpoint(o)

	// An AWS address in Network.SQS is only Terraform's route to the same queues, so manifests do not get it.
	if isAWS(cfg.Network.SQS) {
		endpoint = cmp.Or(cfg.Endpoint, inherited)
	}
	return strings.TrimSuffix(endpoint, "/")
}
