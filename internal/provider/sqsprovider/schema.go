package sqsprovider

import (
	"fmt"

	"github.com/hashicorp/terraform-plugin-framework-validators/int64validator"
	"github.com/hashicorp/terraform-plugin-framework/provider/schema"
	"github.com/hashicorp/terraform-plugin-framework/schema/validator"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/sqs/sqsadmin"
)

type configModel struct {
	Region       types.String `tfsdk:"region"`
	Profile      types.String `tfsdk:"profile"`
	Endpoint     types.String `tfsdk:"endpoint"`
	AccessKey    types.String `tfsdk:"access_key"`
	SecretKey    types.String `tfsdk:"secret_key"`
	SessionToken types.String `tfsdk:"session_token"`
	AssumeRole   types.Object `tfsdk:"assume_role"`
	AccountID    types.String `tfsdk:"account_id"`
	MaxRetries   types.Int64  `tfsdk:"max_retries"`
	DefaultTags  types.Map    `tfsdk:"default_tags"`
	IgnoreTags   types.Object `tfsdk:"ignore_tags"`
}

type ignoreTagsModel struct {
	Keys        types.Set `tfsdk:"keys"`
	KeyPrefixes types.Set `tfsdk:"key_prefixes"`
}

type assumeRoleModel struct {
	RoleARN     types.String `tfsdk:"role_arn"`
	SessionName types.String `tfsdk:"session_name"`
	ExternalID  types.String `tfsdk:"external_id"`
}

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
					"role_arn":     schema.StringAttribute{Required: true, MarkdownDescription: "The role's ARN."},
					"session_name": schema.StringAttribute{Optional: true, MarkdownDescription: "The session's name, which CloudTrail shows. Defaults to `terraform-provider-redeliver`."},
					"external_id":  schema.StringAttribute{Optional: true, Sensitive: true, MarkdownDescription: "The external id that the role requires."},
				},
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
				Optional: true, ElementType: types.StringType, MarkdownDescription: "Tags for every queue. A resource's own `tags` override them.",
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
