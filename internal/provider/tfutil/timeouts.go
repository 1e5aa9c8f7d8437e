package tfutil

import (
	"context"
	"fmt"
	"time"

	"github.com/hashicorp/terraform-plugin-framework-timeouts/resource/timeouts"
	"github.com/hashicorp/terraform-plugin-framework/resource/schema"
)

// TimeoutsAttribute is the framework's, which has no description and takes durations in which nothing can be done.
func TimeoutsAttribute(ctx context.Context, opts timeouts.Opts) schema.Attribute {
	nested := timeouts.Attributes(ctx, opts).(schema.SingleNestedAttribute)
	nested.MarkdownDescription = "How long operations may take, as durations such as `30m`."
	for name, attribute := range nested.Attributes {
		operation := attribute.(schema.StringAttribute)
		operation.Validators = append(operation.Validators, positiveTimeout)
		nested.Attributes[name] = operation
	}
	return nested
}

var positiveTimeout = textValidator{"longer than zero", "Invalid duration", func(text string) error {
	if d, err := time.ParseDuration(text); err == nil && d <= 0 { // what is no duration the framework refuses
		return fmt.Errorf("a timeout of %s is over before anything is done: use a longer one, or leave it out for the default", text)
	}
	return nil
}}
