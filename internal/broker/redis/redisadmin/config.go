package redisadmin

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/secret"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/tlsconfig"
)

// Settings are the connection settings, by the names of the provider's attributes: url, username, password,
// sentinel_username, sentinel_password, ca_cert, client_cert and client_key. The passwords have twins with the suffix
// _file.
type Settings struct {
	// Given are the attributes or flags that are set. The others come from the environment.
	Given  map[string]string
	Getenv func(string) string
}

// EnvName is the environment variable of a setting, such as REDELIVER_REDIS_URL.
func EnvName(setting string) string { return "REDELIVER_REDIS_" + strings.ToUpper(setting) }

// Text is the text of a setting, "" if it is not set.
func (s Settings) Text(setting string) string {
	if text, given := s.Given[setting]; given {
		return text
	}
	return s.Getenv(EnvName(setting))
}

// Read makes the configuration of a connection. No error quotes a secret.
func (s Settings) Read() (redisapi.Config, error) {
	cfg := redisapi.Config{
		URL: s.Text("url"), Username: s.Text("username"), Password: s.Text("password"),
		SentinelUsername: s.Text("sentinel_username"), SentinelPassword: s.Text("sentinel_password"),
	}
	if cfg.URL == "" {
		return cfg, fmt.Errorf("no Redis server is configured: set %s, for example to redis://localhost:6379", EnvName("url"))
	}
	_, err := cfg.Options()
	err = cmp.Or(err, s.readPasswordFiles(&cfg))
	if ca, cert, key := s.Text("ca_cert"), s.Text("client_cert"), s.Text("client_key"); err == nil && ca+cert+key != "" {
		if cfg.TLS, err = tlsconfig.Load(ca, cert, key); err != nil {
			err = fmt.Errorf("TLS for Redis: %w", err)
		}
	}
	return cfg, err
}

// readPasswordFiles sets the callback for credentials if a password is in a file.
func (s Settings) readPasswordFiles(cfg *redisapi.Config) error {
	sources, hasFile := []secret.Source{secret.Fixed(""), secret.Fixed("")}, false
	for i, setting := range []string{"password", "sentinel_password"} {
		if source, isFile := secret.Setting(setting, s.Given, s.Text); isFile {
			sources[i], hasFile = source, true
		}
	}
	current := secret.Parse(func(texts []string) (redisapi.Credentials, error) {
		return redisapi.Credentials{Password: texts[0], SentinelPassword: texts[1]}, nil
	}, sources...)
	if hasFile {
		cfg.Credentials = func(context.Context) (redisapi.Credentials, error) { return current() }
	}
	_, err := current()
	return err
}
