// Package awslogin loads the AWS SDK's configuration. The SDK renews every kind of credentials that can change, except
// for keys in a shared file, which this package reads again.
package awslogin

import (
	"context"
	"errors"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/secret"
)

// Load is [config.LoadDefaultConfig]. It makes no request.
func Load(ctx context.Context, options ...func(*config.LoadOptions) error) (aws.Config, error) {
	cfg, err := config.LoadDefaultConfig(ctx, options...)
	if err != nil || !aws.IsCredentialsProvider(cfg.Credentials, credentials.StaticCredentialsProvider{}) {
		return cfg, err
	}
	first, err := cfg.Credentials.Retrieve(ctx)
	file, isShared := strings.CutPrefix(first.Source, "SharedConfigCredentials: ")
	for _, source := range cfg.ConfigSources {
		if profile, ok := source.(config.SharedConfig); ok && isShared {
			current := secret.Parse(func([]string) (aws.Credentials, error) {
				return readKeys(context.WithoutCancel(ctx), file, profile.Profile)
			}, secret.File(file))
			if _, err := current(); err == nil { // otherwise the keys are spread over several files
				cfg.Credentials = aws.CredentialsProviderFunc(func(context.Context) (aws.Credentials, error) {
					return current()
				})
			}
		}
	}
	return cfg, err
}

func readKeys(ctx context.Context, file, profile string) (aws.Credentials, error) {
	shared, err := config.LoadSharedConfigProfile(ctx, profile, func(o *config.LoadSharedConfigOptions) {
		// The SDK skips the sections that have the syntax of the other kind of file.
		o.CredentialsFiles, o.ConfigFiles = []string{file}, []string{file}
	})
	if err == nil && !shared.Credentials.HasKeys() {
		err = errors.New("the profile has no keys")
	}
	return shared.Credentials, err
}
