package rmqconfig

import (
	"fmt"

	"github.com/hashicorp/terraform-plugin-framework/provider/schema"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/config"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Schema returns the provider's rabbitmq attribute.
func Schema() schema.Attribute {
	env := func(attribute, text string) string {
		return text + " Environment variable: `" + config.EnvName(attribute) + "`."
	}
	return schema.SingleNestedAttribute{
		Optional: true,
		MarkdownDescription: "The RabbitMQ connection settings, needed only for RabbitMQ resources. Each attribute has an environment variable, " +
			"and the configuration takes precedence.",
		Attributes: map[string]schema.Attribute{
			"endpoints": schema.ListAttribute{
				Optional: true, ElementType: types.StringType,
				MarkdownDescription: env("endpoints", "URLs of the management API, such as `https://rabbit.example.com:15671`, "+
					"with a path prefix if there is one. The provider uses the next URL if one is unreachable; in the environment, "+
					"separate them with commas."),
			},
			"amqp_endpoints": schema.ListAttribute{
				Optional: true, ElementType: types.StringType,
				MarkdownDescription: env("amqp_endpoints", "AMQP URLs of the same broker without credentials, "+
					"such as `amqps://rabbit.example.com:5671`, for migrations, replay and exact message counts. For counts, "+
					"the default is the AMQP listener on the host of `endpoints`; see [Troubleshooting](https://github.com/"+
					"redeliver/terraform-provider-redeliver/blob/main/docs/guides/troubleshooting.md#amqp-access)."),
			},
			"username": schema.StringAttribute{
				Optional: true,
				MarkdownDescription: env("username", "The user to log in as with `password`, "+
					"who needs the `management` tag and permissions in the vhost. For token authentication, use `token` or `token_file` instead."),
			},
			"password": schema.StringAttribute{
				Optional: true, Sensitive: true,
				MarkdownDescription: env("password", "The user's password."),
			},
			"password_file": schema.StringAttribute{
				Optional: true,
				MarkdownDescription: env("password_file", "The path of a file with the password, instead of `password`. "+
					"The file is read for every request and connection."),
			},
			"token": schema.StringAttribute{
				Optional: true, Sensitive: true,
				MarkdownDescription: env("token", "An OAuth 2 access token (JWT) to use instead of `username` and `password`; "+
					"the broker needs the plugin `rabbitmq_auth_backend_oauth2`. If the token can expire during a run, use `token_file`."),
			},
			"token_file": schema.StringAttribute{
				Optional: true,
				MarkdownDescription: env("token_file", "The path of a file with the access token, instead of `token`. "+
					"The file is read for every request and connection, and open connections get a renewed token too."),
			},
			"auth_mechanism": schema.StringAttribute{
				Optional: true, Validators: tfutil.OneOf(config.AuthMechanisms()),
				MarkdownDescription: env("auth_mechanism", "The SASL mechanism for AMQP: `PLAIN` (the default) uses the password or token, "+
					"and `EXTERNAL` uses the client certificate and needs the plugin `rabbitmq_auth_mechanism_ssl`. "+
					"The management API still needs a password or token, unless a proxy adds the authentication."),
			},
			"vhost": schema.StringAttribute{
				Optional:            true,
				MarkdownDescription: env("vhost", "The default virtual host for resources. Defaults to `/`."),
			},
			"ca_cert": schema.StringAttribute{
				Optional:            true,
				MarkdownDescription: env("ca_cert", "The CA bundle, as PEM text or a file path. Defaults to the system's CA certificates."),
			},
			"client_cert": schema.StringAttribute{
				Optional:            true,
				MarkdownDescription: env("client_cert", "The client certificate, as PEM text or a file path. Requires `client_key`."),
			},
			"client_key": schema.StringAttribute{
				Optional: true, Sensitive: true,
				MarkdownDescription: env("client_key", "The client certificate's private key, as PEM text or a file path."),
			},
			"insecure": schema.BoolAttribute{
				Optional:            true,
				MarkdownDescription: env("insecure", "Skip verification of the broker's TLS certificate. Defaults to `false`."),
			},
			"headers": schema.MapAttribute{
				Optional: true, Sensitive: true, ElementType: types.StringType,
				MarkdownDescription: env("headers", "HTTP headers to send with every management API request, for example for a proxy. "+
					"In the environment, use a JSON object."),
			},
			"headers_file": schema.StringAttribute{
				Optional: true,
				MarkdownDescription: env("headers_file", "The path of a file with the headers as a JSON object, "+
					"instead of `headers`. The file is read for every request."),
			},
			"http_proxy": schema.StringAttribute{
				Optional: true, Sensitive: true,
				MarkdownDescription: env("http_proxy", "The proxy URL for management API requests, such as `http://proxy.example.com:3128`, "+
					"with credentials if needed; AMQP does not use it. Defaults to `HTTPS_PROXY`, `HTTP_PROXY` and `NO_PROXY`."),
			},
			"request_timeout": schema.StringAttribute{
				Optional: true, Validators: tfutil.DurationValidators(),
				MarkdownDescription: env("request_timeout", "The time limit for one request. Defaults to `"+topology.FormatDuration(rmqadmin.DefaultRequestTimeout)+"`."),
			},
			"max_retries": schema.Int64Attribute{
				Optional: true,
				MarkdownDescription: env("max_retries", fmt.Sprintf("The number of retries, with backoff, "+
					"after a connection error or a 429 or 5xx response; `0` disables retries, and so does a long "+
					"silence of all endpoints until one answers. Defaults to `%d`.", rmqadmin.DefaultMaxRetries)),
			},
		},
	}
}
