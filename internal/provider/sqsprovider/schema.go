package sqsprovider

import (
	"fmt"

	"github.com/hashicorp/terraform-plugin-framework-validators/int64validator"
	"github.com/hashicorp/terraform-plugin-framework/provider/schema"
	"github.com/hashicorp/terraform-plugin-framework/schema/validator"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/sqs/sqsadmin"
)

func configSchema() schema.Attribute {
	return schema.SingleNestedAttribute{
		Optional: true,
		MarkdownDescription: "The connection to Amazon SQS. Unset values come from the AWS SDK's default chain: " +
			"environment variables such as `AWS_REGION`, `AWS_PROFILE` and `AWS_ACCESS_KEY_ID`, " +
			"the shared configuration files, and the container or instance role. " +
			"A configuration without SQS resources does not need it and never contacts AWS.",
		Attributes: map[string]schema.Attribute{
			"region": schema.StringAttribute{
				Optional: true, MarkdownDescription: "The region, such as `eu-west-1`. Defaults to `AWS_REGION`, " +
					"or the profile's region. Use one provider per region (`alias`).",
			},
			"profile": schema.StringAttribute{
				Optional: true, MarkdownDescription: "A profile in the shared configuration files. Defaults to `AWS_PROFILE`.",
			},
			"endpoint": schema.StringAttribute{
				Optional: true, MarkdownDescription: "A custom SQS endpoint: a VPC endpoint, or an emulator, " +
					"which also needs `account_id`. Defaults to `AWS_ENDPOINT_URL_SQS`. The queue URLs in manifests include it.",
			},
			"access_key": schema.StringAttribute{
				Optional: true, Sensitive: true, MarkdownDescription: "The access key id. Requires `secret_key`. " +
					"Defaults to the credentials that the AWS SDK finds.",
			},
			"secret_key": schema.StringAttribute{
				Optional: true, Sensitive: true, MarkdownDescription: "The secret access key.",
			},
			"session_token": schema.StringAttribute{
				Optional: true, Sensitive: true, MarkdownDescription: "The session token of temporary credentials.",
			},
			"assume_role": schema.SingleNestedAttribute{
				Optional: true, MarkdownDescription: "An IAM role to assume. Defaults to the profile's role, if it has one.",
				Attributes: map[string]schema.Attribute{
					"role_arn": schema.StringAttribute{
						Optional:            true,
						MarkdownDescription: "The role's ARN. An empty string assumes no role. So does `null`, with a warning.",
					},
					"session_name": schema.StringAttribute{Optional: true, MarkdownDescription: "The session's name, which CloudTrail shows. Defaults to `terraform-provider-redeliver`."},
					"external_id":  schema.StringAttribute{Optional: true, Sensitive: true, MarkdownDescription: "The external id that the role requires."},
					"duration": schema.StringAttribute{
						Optional:            true,
						MarkdownDescription: "How long a session lasts, from `15m` (the default) to `12h`.",
					},
					"policy": schema.StringAttribute{
						Optional:            true,
						MarkdownDescription: "An IAM policy, as JSON, that restricts the session.",
					},
					"policy_arns": schema.SetAttribute{
						Optional: true, ElementType: types.StringType,
						MarkdownDescription: "Managed policies that restrict the session.",
					},
					"source_identity": schema.StringAttribute{
						Optional:            true,
						MarkdownDescription: "The source identity, which CloudTrail shows.",
					},
					"tags": schema.MapAttribute{
						Optional: true, ElementType: types.StringType,
						MarkdownDescription: "The session's tags.",
					},
					"transitive_tag_keys": schema.SetAttribute{
						Optional: true, ElementType: types.StringType,
						MarkdownDescription: "The keys of the tags that later sessions inherit.",
					},
				},
			},
			// These two are blocks in hashicorp/aws, so a copy may be an object or a list of objects.
			"assume_role_with_web_identity": schema.DynamicAttribute{
				Optional: true, Sensitive: true,
				MarkdownDescription: "An IAM role to assume with an OIDC token, before `assume_role`. It is an " +
					"object with `role_arn`, either `web_identity_token` or " +
					"`web_identity_token_file`, and optionally `session_name`, `duration`, " +
					"`policy` and `policy_arns`.",
			},
			"endpoints": schema.DynamicAttribute{
				Optional: true,
				MarkdownDescription: "Custom URLs, as an object with any of `sqs`, `sts`, `sso` and `ssooidc`. " +
					"Other services are ignored, and `endpoint` overrides `sqs`.",
			},
			"allowed_account_ids": schema.SetAttribute{
				Optional: true, ElementType: types.StringType,
				MarkdownDescription: "The only accounts that the provider may use.",
			},
			"forbidden_account_ids": schema.SetAttribute{
				Optional: true, ElementType: types.StringType,
				MarkdownDescription: "Accounts that the provider must not use.",
			},
			"token": schema.StringAttribute{
				Optional: true, Sensitive: true,
				MarkdownDescription: "The name of `session_token` in hashicorp/aws.",
			},
			"shared_config_files": schema.ListAttribute{
				Optional: true, ElementType: types.StringType,
				MarkdownDescription: "The shared configuration files. Defaults to `AWS_CONFIG_FILE`, or " +
					"`~/.aws/config`.",
			},
			"shared_credentials_files": schema.ListAttribute{
				Optional: true, ElementType: types.StringType,
				MarkdownDescription: "The shared credentials files. Defaults to `AWS_SHARED_CREDENTIALS_FILE`, or " +
					"`~/.aws/credentials`.",
			},
			"sts_region": schema.StringAttribute{
				Optional:            true,
				MarkdownDescription: "The region of STS. Defaults to `region`.",
			},
			"use_fips_endpoint": schema.BoolAttribute{
				Optional:            true,
				MarkdownDescription: "Use FIPS endpoints for services without a custom endpoint.",
			},
			"use_dualstack_endpoint": schema.BoolAttribute{
				Optional:            true,
				MarkdownDescription: "Use IPv4 and IPv6 endpoints for services without a custom endpoint.",
			},
			"http_proxy": schema.StringAttribute{
				Optional: true, Sensitive: true,
				MarkdownDescription: "The proxy URL for HTTP, and for HTTPS if that has none. Defaults to " +
					"`HTTP_PROXY`.",
			},
			"https_proxy": schema.StringAttribute{
				Optional: true, Sensitive: true,
				MarkdownDescription: "The proxy URL for HTTPS. Defaults to `HTTPS_PROXY`.",
			},
			"no_proxy": schema.StringAttribute{
				Optional:            true,
				MarkdownDescription: "Hosts to reach without a proxy, separated by commas. Defaults to `NO_PROXY`.",
			},
			"custom_ca_bundle": schema.StringAttribute{
				Optional: true,
				MarkdownDescription: "The path of a PEM file with the CA certificates. Defaults to " +
					"`AWS_CA_BUNDLE`.",
			},
			"insecure": schema.BoolAttribute{
				Optional:            true,
				MarkdownDescription: "Skip verification of TLS certificates. Defaults to `false`.",
			},
			"retry_mode": schema.StringAttribute{
				Optional:            true,
				MarkdownDescription: "`standard` or `adaptive`. Defaults to `AWS_RETRY_MODE`.",
			},
			"ec2_metadata_service_endpoint": schema.StringAttribute{
				Optional:            true,
				MarkdownDescription: "The URL of the instance metadata service.",
			},
			"ec2_metadata_service_endpoint_mode": schema.StringAttribute{
				Optional:            true,
				MarkdownDescription: "`IPv4` or `IPv6`, for the instance metadata service.",
			},
			"skip_metadata_api_check": schema.StringAttribute{
				Optional: true,
				MarkdownDescription: "If `true`, the provider takes no credentials from the instance metadata " +
					"service.",
			},
			"account_id": schema.StringAttribute{
				Optional: true,
				MarkdownDescription: "The AWS account id for the URLs and ARNs in manifests, as a string of 12 digits; " +
					"credentials of another account are rejected. Defaults to the account of the credentials, " +
					"from one STS `GetCallerIdentity` call per run if needed. " +
					"Emulators require it: `123456789012` on moto, and `000000000000` on most others.",
			},
			"max_retries": schema.Int64Attribute{
				Optional: true, Validators: []validator.Int64{int64validator.Between(0, 100)},
				MarkdownDescription: fmt.Sprintf("How many times a request is retried, with backoff, "+
					"after a connection error, throttling or a 5xx response. `0` disables retries. "+
					"Defaults to `AWS_MAX_ATTEMPTS` minus one, or else `%d`.", sqsadmin.DefaultMaxRetries),
			},
			"default_tags": schema.MapAttribute{
				Optional: true, ElementType: types.StringType,
				MarkdownDescription: "Tags for every queue, in addition to the variables `TF_AWS_DEFAULT_TAGS_KEY`. " +
					"A resource's own `tags` override them.",
			},
			"ignore_tags": schema.SingleNestedAttribute{
				Optional: true, MarkdownDescription: "Tags that are managed outside Terraform. " +
					"The provider does not set, show or remove them, even if `tags` or `default_tags` has them.",
				Attributes: map[string]schema.Attribute{
					"keys":         schema.SetAttribute{Optional: true, ElementType: types.StringType, MarkdownDescription: "The tag keys to ignore."},
					"key_prefixes": schema.SetAttribute{Optional: true, ElementType: types.StringType, MarkdownDescription: "The tag key prefixes to ignore."},
				},
			},
		},
	}
}
