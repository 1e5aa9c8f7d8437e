package kafkaadmin_test

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testcert"
)

func readSettings(given, env map[string]string) (kafkaapi.Config, error) {
	return kafkaadmin.Settings{Given: given, Getenv: func(name string) string { return env[name] }}.Read()
}

func TestSettings(t *testing.T) {
	t.Parallel()
	pair := testcert.New(t)
	env := map[string]string{
		"REDELIVER_KAFKA_BROKERS": "a:1, b:2", "REDELIVER_KAFKA_SASL_MECHANISM": "plain", "REDELIVER_KAFKA_USERNAME": "env",
		"REDELIVER_KAFKA_PASSWORD": "password", "REDELIVER_KAFKA_CA_CERT": pair.CertFile,
	}
	given := map[string]string{"username": "given", "client_cert": pair.Cert, "client_key": pair.KeyFile}
	cfg, err := readSettings(given, env)
	if err != nil || !slices.Equal(cfg.Brokers, []string{"a:1", "b:2"}) || cfg.Username != "given" ||
		cfg.Password != "password" || cfg.TLS == nil || cfg.TLS.RootCAs == nil || len(cfg.TLS.Certificates) != 1 {
		t.Errorf("got %+v: %v", cfg, err)
	}

	given = map[string]string{"brokers": "a", "tls": "true", "sasl_mechanism": "OAUTHBEARER", "token": "t\n"}
	cfg, err = readSettings(given, nil)
	if err != nil || cfg.TLS == nil {
		t.Fatalf("got %+v: %v", cfg, err)
	}
	if token, err := cfg.Token(t.Context()); token != "t" {
		t.Errorf("the token is %q: %v", token, err)
	}
}

func TestInvalidSettings(t *testing.T) {
	t.Parallel()
	const secret = "s3cret"
	for want, given := range map[string]map[string]string{
		"set REDELIVER_KAFKA_BROKERS": {"brokers": " , "},
		"SSL:// and":                  {"brokers": "SASL_SSL://a:1", "tls": "false"},
		"without credentials":         {"brokers": "kafka://u:" + secret + "@a"},
		"use true or false":           {"brokers": "a", "tls": secret},
		"tls is false":                {"brokers": "a", "tls": "false", "ca_cert": "ca.pem"},
		"client key":                  {"brokers": "a", "client_key": secret},
		"set the SASL mechanism":      {"brokers": "a", "username": "u", "password": secret},
	} {
		_, err := readSettings(given, nil)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), secret) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestSettingsTakeAWSCredentials(t *testing.T) {
	none := filepath.Join(t.TempDir(), "none")
	for name, value := range map[string]string{
		"AWS_ACCESS_KEY_ID": "id", "AWS_SECRET_ACCESS_KEY": "key", "AWS_SESSION_TOKEN": "session", "AWS_PROFILE": "",
		"AWS_CONFIG_FILE": none, "AWS_SHARED_CREDENTIALS_FILE": none, "AWS_EC2_METADATA_DISABLED": "true",
	} {
		t.Setenv(name, value)
	}
	cfg, err := readSettings(map[string]string{"brokers": "a", "sasl_mechanism": kafkaapi.MSKIAM}, nil)
	if err != nil || cfg.TLS == nil {
		t.Fatalf("got %+v: %v", cfg, err)
	}
	auth, err := cfg.AWS(t.Context())
	if auth.AccessKey != "id" || auth.SecretKey != "key" || auth.SessionToken != "session" {
		t.Errorf("the credentials are not those of the environment: %v", err)
	}
}
