package tfutil

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/hashicorp/terraform-plugin-framework-validators/stringvalidator"
	"github.com/hashicorp/terraform-plugin-framework/schema/validator"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/each"
)

// textValidator validates a string with the function check.
type textValidator struct {
	description string
	// summary is the diagnostic's summary.
	summary string
	check   func(string) error
}

func (v textValidator) Description(context.Context) string { return v.description }

func (v textValidator) MarkdownDescription(context.Context) string { return v.description }

func (v textValidator) ValidateString(_ context.Context, req validator.StringRequest, resp *validator.StringResponse) {
	if req.ConfigValue.IsNull() || req.ConfigValue.IsUnknown() {
		return
	}
	if err := v.check(req.ConfigValue.ValueString()); err != nil {
		// Terraform cannot point into a nested attribute, so the text names it.
		resp.Diagnostics.AddAttributeError(req.Path, v.summary, topology.Sentence(err)+" Correct "+req.Path.String()+".")
	}
}

// Duration validates that [topology.ParseDuration] can parse a string.
var Duration = textValidator{"a duration such as 500ms, 5s, 2m, 1h30m or 1d", "Invalid duration", func(text string) error {
	_, err := topology.ParseDuration(text)
	return err
}}

// TTL validates a duration that RabbitMQ takes as a message TTL. It refuses 0, at which no message could wait.
var TTL = textValidator{"a duration such as 30m or 14d", "Invalid duration", func(text string) error {
	ttl, err := topology.ParseDuration(text)
	if err == nil && (ttl <= 0 || ttl > topology.MaxDelay) {
		return fmt.Errorf("duration %q: use 1ms to %s, or leave it out for no limit", text,
			topology.FormatDuration(topology.MaxDelay))
	}
	return err
}}

// DurationValidators returns a list of validators that contains only [Duration].
func DurationValidators() []validator.String { return []validator.String{Duration} }

// NameValidators validates a RabbitMQ queue or exchange name. kind names the object in errors.
func NameValidators(kind string) []validator.String {
	return []validator.String{textValidator{
		"a valid RabbitMQ name: UTF-8, at most 255 bytes, not starting with amq.", "Invalid name",
		func(name string) error { return rmqtopology.ValidateName(kind, name) },
	}}
}

// idPattern matches the resource ids that differ from their queue's name, on the brokers other than RabbitMQ.
var idPattern = regexp.MustCompile(`^arn:aws|^%7B|\?(convention|consumer_group|existing|topic)=`)

// IDError is the error for a resource's id in place of its queue's name.
func IDError(id string) error {
	return fmt.Errorf("%q is a resource's id, not a queue's name: refer to the resource's .name instead of .id", id)
}

// QueueNameValidators refuses a resource's id.
func QueueNameValidators() []validator.String {
	return []validator.String{textValidator{"the name of a queue", "Invalid name", func(name string) error {
		if idPattern.MatchString(name) {
			return IDError(name)
		}
		return nil
	}}}
}

// VHostValidators validates the name of a virtual host.
func VHostValidators() []validator.String {
	return []validator.String{textValidator{"the name of a virtual host", "Invalid vhost", rmqtopology.ValidateVHost}}
}

// BindingSource refuses the default exchange, to which nothing can be bound.
func BindingSource() []validator.String {
	return []validator.String{textValidator{"the name of an exchange other than the default one", "Invalid binding", func(name string) error {
		if name == "" {
			return errors.New("the source is empty, which means the default exchange, and RabbitMQ allows no explicit bindings to it; " +
				"name another exchange")
		}
		return nil
	}}}
}

// OneOf accepts the given values only.
func OneOf[T ~string](values []T) []validator.String {
	names := each.Map(values, func(v T) string { return string(v) })
	return []validator.String{stringvalidator.OneOf(names...)}
}

// warningName accepts the given rules, alone or followed by a colon and a cause.
func warningName(rules []string) validator.String {
	description := "one of " + topology.QuotedList(rules)
	return textValidator{description, "Invalid Attribute Value Match", func(name string) error {
		if rule, _, _ := strings.Cut(name, ":"); !slices.Contains(rules, rule) {
			return fmt.Errorf("this resource has no warning %q; the value must be %s", rule, description)
		}
		return nil
	}}
}
