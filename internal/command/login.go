package command

import (
	"log/slog"
	"maps"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops/opsbrokers"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// loginFlags maps the flags for credentials and TLS, which the brokers share, to the provider's attributes.
var loginFlags = map[string]string{
	"username": "username", "password-file": "password_file", "token-file": "token_file",
	"ca-cert": "ca_cert", "client-cert": "client_cert", "client-key": "client_key",
}

// login returns the settings of those flags for a broker other than RabbitMQ. If the command uses RabbitMQ too, they
// are RabbitMQ's alone.
func (a *app) login() map[string]string {
	settings := map[string]string{}
	for flag, setting := range loginFlags {
		if text := a.flag(flag); text != "" && !a.conn.usesRabbitMQ.Load() {
			settings[setting] = text
		}
	}
	return settings
}

// useBrokers records the brokers that the command works on, and warns once of flags that none of them takes.
func (a *app) useBrokers(names ...string) {
	usesRabbitMQ := slices.Contains(names, rmqtopology.Name)
	if usesRabbitMQ {
		a.conn.usesRabbitMQ.Store(true)
	}
	var ignored []string
	ignore := func(flags ...string) {
		for _, flag := range flags {
			if text := a.flag(flag); text != "" && (flag != "insecure" || text == "true") {
				ignored = append(ignored, "--"+flag)
			}
		}
	}
	reason := "this broker's client does not take them"
	switch takesLogin := func(name string) bool { return !opsbrokers.KindOf(name).FindsCredentials }; {
	case len(names) == 0:
	case usesRabbitMQ && a.flag("username") != "":
		ignore("token-file")
		reason = "--username takes precedence"
	case a.conn.usesRabbitMQ.Load():
	case slices.ContainsFunc(names, takesLogin):
		ignore("insecure")
	default:
		ignore(append(slices.Sorted(maps.Keys(loginFlags)), "insecure")...)
	}
	if len(ignored) == 0 || a.conn.hasWarned.Swap(true) {
		return
	}
	text := "these flags have no effect, because " + reason + ": remove " + strings.Join(ignored, ", ")
	if a.json() {
		slog.New(slog.NewJSONHandler(a.err, nil)).Warn(text)
	} else {
		a.logf("Warning: %s", text)
	}
}
