package natsadmin_test

import (
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsadmin"
)

func TestOnlySettingsSelectALoginMethod(t *testing.T) {
	t.Parallel()
	for name, isSetting := range map[string]bool{
		"username_file": false, "credentials_file": false, "nkey_seed_file": true,
	} {
		env := map[string]string{natsadmin.EnvName("token"): "t", natsadmin.EnvName(name): "file"}
		_, err := natsadmin.Settings{
			Given: map[string]string{"url": "nats://127.0.0.1:4222"}, Getenv: func(key string) string { return env[key] },
		}.Read()
		if (err != nil) != isSetting {
			t.Errorf("%s beside a token: %v", name, err)
		}
	}
}
