package sqsprovider

import (
	"cmp"
	"maps"
	"os"
	"strings"

	"github.com/hashicorp/terraform-plugin-framework/attr"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/sqs/sqsadmin"
)

// hashicorp/aws reads some variables that the AWS SDK does not. This file has those for which sqs has the argument.

const (
	defaultTagPrefix    = "TF_AWS_DEFAULT_TAGS_"
	webIdentityTokenVar = "TF_AWS_WEB_IDENTITY_TOKEN" //nolint:gosec // it is the name of a variable
)

// withEnvironmentTags adds the default tags of the environment. A configured tag outranks a variable.
func withEnvironmentTags(configured types.Map, getenv func(string) string) types.Map {
	tags := map[string]attr.Value{}
	for _, variable := range os.Environ() {
		name, _, _ := strings.Cut(variable, "=")
		if key, isTag := strings.CutPrefix(name, defaultTagPrefix); isTag && key != "" {
			tags[key] = types.StringValue(getenv(name))
		}
	}
	if len(tags) == 0 || configured.IsUnknown() {
		return configured
	}

	given := configured.Elements()
	maps.DeleteFunc(given, func(_ string, value attr.Value) bool { return value.IsNull() })
	maps.Copy(tags, given)
	return types.MapValueMust(types.StringType, tags)
}

// applyEnvironment completes a client's settings.
func applyEnvironment(cfg *sqsadmin.Config, getenv func(string) string) {
	ignored := &cfg.IgnoreTags
	ignored.Keys = append(ignored.Keys, splitList(getenv("TF_AWS_IGNORE_TAGS_KEYS"))...)
	ignored.Prefixes = append(ignored.Prefixes, splitList(getenv("TF_AWS_IGNORE_TAGS_KEY_PREFIXES"))...)

	// The SDK's own variables outrank these older ones.
	if getenv("AWS_ENDPOINT_URL_STS") == "" {
		cfg.Network.STS = cmp.Or(cfg.Network.STS, getenv("TF_AWS_STS_ENDPOINT"), getenv("AWS_STS_ENDPOINT"))
	}
	if getenv("AWS_EC2_METADATA_SERVICE_ENDPOINT") == "" {
		cfg.Metadata.Endpoint = cmp.Or(cfg.Metadata.Endpoint, getenv("AWS_METADATA_URL"))
	}
}

// splitList splits a list at its commas. It drops empty items, because an empty prefix would match every tag.
func splitList(list string) []string {
	var items []string
	for item := range strings.SplitSeq(list, ",") {
		if item = strings.TrimSpace(item); item != "" {
			items = append(items, item)
		}
	}
	return items
}
