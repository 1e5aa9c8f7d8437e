package rmqconfig

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"strings"

	"github.com/hashicorp/terraform-plugin-framework/attr"
	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/types"
	"github.com/hashicorp/terraform-plugin-log/tflog"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/config"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
)

// ConfigureRabbitMQ reads the configuration and the environment. If a value is not known yet, it creates no client, and
// the plan continues without the broker.
func (rt *Runtime) ConfigureRabbitMQ(ctx context.Context, object types.Object, getenv func(string) string, version string) diag.Diagnostics {
	var diags diag.Diagnostics
	settings, unknownNames := RabbitMQSettings(object, getenv)
	if vhost := settings.Text("vhost"); vhost != "" {
		rt.DefaultVHost = types.StringValue(vhost)
	}
	if unknownNames["vhost"] || object.IsUnknown() {
		rt.DefaultVHost = types.StringUnknown()
	}
	delete(unknownNames, "vhost") // the client does not need it
	rt.ConfigUnknown = len(unknownNames) > 0 || object.IsUnknown()
	if rt.ConfigUnknown {
		return diags
	}
	fail := func(setting string, err error) {
		diags.AddAttributeError(path.Root("rabbitmq").AtName(setting), "Invalid RabbitMQ configuration", settings.Source(setting)+": "+err.Error()+".")
	}
	cfg, settingErrs := settings.Read()
	for _, err := range settingErrs {
		fail(err.Setting, err)
	}
	// Missing endpoints are no error here. The first resource that needs RabbitMQ reports them.
	if len(settingErrs) > 0 || len(cfg.Endpoints) == 0 {
		return diags
	}
	if cfg.Anonymous() {
		fail("username", errors.New("no username is set: set username and password, token, or token_file"))
		return diags
	}
	cfg.UserAgent = "terraform-provider-redeliver/" + version
	cfg.Logf = func(ctx context.Context, msg string, fields map[string]any) { tflog.Debug(ctx, msg, fields) }
	client, err := rmqadmin.New(cfg)
	var settingErr *rmqadmin.SettingError
	switch {
	case errors.As(err, &settingErr):
		fail(settingErr.Setting, settingErr)
		return diags
	case err != nil:
		fail("endpoints", err)
		return diags
	}
	rt.Admin = client
	// If only environment variables configure RabbitMQ, the configuration may not use it at all. Postpone the ping
	// until a resource does.
	if object.IsNull() {
		rt.deferredSettings = &settings
		return diags
	}
	rt.ping(ctx, settings, fail)
	return diags
}

// ping contacts the broker, so that a wrong configuration is reported once. An unreachable broker is not an error yet,
// because this configuration may be about to start it. The first resource that needs the broker reports it.
func (rt *Runtime) ping(ctx context.Context, settings config.Settings, fail func(setting string, err error)) {
	_, err := rt.Admin.Ping(ctx)
	var apiErr *rmqadmin.Error
	switch {
	case errors.Is(err, rmqadmin.ErrCredentials), errors.Is(err, rmqadmin.ErrPermission), errors.Is(err, rmqadmin.ErrToken):
		fail(settings.Identity(), err)
	case errors.As(err, &apiErr) && apiErr.Status != 0 && apiErr.Status != http.StatusTooManyRequests &&
		apiErr.Status < http.StatusInternalServerError:
		fail("endpoints", err)
	default:
		rt.Unreachable = err
	}
}

// pingDeferred contacts the broker when the first resource uses it, if only environment variables configure RabbitMQ.
func (rt *Runtime) pingDeferred(ctx context.Context, diags *diag.Diagnostics) {
	settings := rt.deferredSettings
	if settings == nil {
		return
	}
	rt.pingOnce.Do(func() {
		rt.ping(ctx, *settings, func(setting string, err error) {
			rt.Unreachable = err
			rt.IsRefused = true
			rt.ReportOnce.Do(func() {
				diags.AddError("Invalid RabbitMQ configuration", settings.Source(setting)+": "+err.Error()+".")
			})
		})
	})
}

// RabbitMQSettings returns the attributes that are set, and the names of the attributes that are not known yet.
func RabbitMQSettings(
	object types.Object, getenv func(string) string,
) (settings config.Settings, unknownNames map[string]bool) {
	settings = config.Settings{Given: map[string][]string{}, Label: func(name string) string { return "rabbitmq." + name }, Getenv: getenv}
	unknownNames = map[string]bool{}
	for name, value := range object.Attributes() {
		switch {
		case !tfutil.FullyKnown(value):
			unknownNames[name] = true
		case !value.IsNull():
			settings.Given[name] = settingTexts(value)
		}
	}
	return settings, unknownNames
}

// settingTexts formats a known value like an environment variable. A list gives one text per element.
func settingTexts(value attr.Value) []string {
	switch v := value.(type) {
	case types.String:
		return []string{v.ValueString()}
	case types.List:
		list := []string{}
		for _, element := range v.Elements() {
			list = append(list, settingTexts(element)...)
		}
		return list
	case types.Map:
		fields := map[string]string{}
		for name, element := range v.Elements() {
			fields[name] = strings.Join(settingTexts(element), "")
		}
		text, _ := json.Marshal(fields) //nolint:errchkjson // a map of strings
		return []string{string(text)}
	}
	return []string{value.String()}
}
