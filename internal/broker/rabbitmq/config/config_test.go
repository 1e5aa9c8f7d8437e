package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestIdentity: what is given hides the environment, and a setting that is given as "" is not set.
func TestIdentity(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(file, []byte("filed\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	type texts map[string]string
	everything := texts{"username": "env", "password": "env", "token": "env", "token_file": "/nowhere"}
	for name, test := range map[string]struct {
		given, env texts
		want       string // user:password, or the token
	}{
		"user over everything":          {given: texts{"username": "u", "password": "p"}, env: everything, want: "u:p"},
		"user, password elsewhere":      {given: texts{"username": "u"}, env: everything, want: "u:env"},
		"password, user elsewhere":      {given: texts{"password": "p"}, env: everything, want: "env:p"},
		"token over everything":         {given: texts{"token": "t"}, env: everything, want: "t"},
		"token file over everything":    {given: texts{"token_file": file}, env: everything, want: "filed"},
		"token beside an empty user":    {given: texts{"username": "", "password": "", "token": "t"}, want: "t"},
		"user beside an empty token":    {given: texts{"username": "u", "password": "p", "token": ""}, want: "u:p"},
		"no token, against everything":  {given: texts{"token": "", "token_file": ""}, env: everything, want: "env:env"},
		"environment: a token, a user":  {env: texts{"username": "u", "password": "p", "token": "t"}, want: "t"},
		"environment: a file, a token":  {env: texts{"token": "t", "token_file": file}, want: "filed"},
		"environment: a password alone": {env: texts{"password": "p"}, want: ":"},
	} {
		settings := Settings{
			Given:  map[string][]string{},
			Label:  func(string) string { return "" },
			Getenv: func(name string) string { return test.env[strings.ToLower(strings.TrimPrefix(name, EnvName("")))] },
		}
		for setting, text := range test.given {
			settings.Given[setting] = []string{text}
		}
		cfg, wrong := settings.Read()
		got := cfg.Username + ":" + cfg.Password
		if cfg.Token != nil {
			got, _ = cfg.Token()
		}
		if len(wrong) > 0 || got != test.want {
			t.Errorf("%s: %q, want %q; %v", name, got, test.want, wrong)
		}
	}
}
