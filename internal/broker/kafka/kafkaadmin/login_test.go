package kafkaadmin

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
)

func TestALoginSendsTheCurrentSecret(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "secret")
	for want, given := range map[string]map[string]string{
		"\x00user\x00second": {"sasl_mechanism": "PLAIN", "username": "user", "password_file": file},
		"n,,\x01auth=Bearer second\x01identityPoolId=pool-2\x01logicalCluster=lkc-1\x01\x01": {
			"sasl_mechanism": "OAUTHBEARER", "token_file": file,
			"sasl_extensions": "logicalCluster=lkc-1, identityPoolId=pool-2",
		},
	} {
		testkit.Must(t, os.WriteFile(file, []byte("first\n"), 0o600))
		given["brokers"] = "127.0.0.1:1"
		cfg, err := Settings{Given: given, Getenv: func(string) string { return "" }}.Read()
		testkit.Must(t, err)
		opts, err := cfg.Opts()
		testkit.Must(t, err)
		client, err := kgo.NewClient(opts...)
		testkit.Must(t, err)
		mechanism := client.OptValue(kgo.SASL).([]sasl.Mechanism)[0]
		client.Close()
		testkit.Must(t, os.WriteFile(file, []byte("second\n"), 0o600))
		if _, got, err := mechanism.Authenticate(t.Context(), ""); string(got) != want {
			t.Errorf("sent %q, %v; want %q", got, err, want)
		}
	}
}

func TestUnusableExtensionsAreRefused(t *testing.T) {
	t.Parallel()
	for extensions, mechanism := range map[string]string{"a=b": "", "hunter2": "OAUTHBEARER", "auth=x": "OAUTHBEARER"} {
		given := map[string]string{"brokers": "127.0.0.1:1", "sasl_mechanism": mechanism, "sasl_extensions": extensions}
		if mechanism != "" {
			given["token"] = "t"
		}
		_, err := Settings{Given: given, Getenv: func(string) string { return "" }}.Read()
		if err == nil || !strings.Contains(err.Error(), "SASL extension") || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: %v", extensions, err)
		}
	}
}
