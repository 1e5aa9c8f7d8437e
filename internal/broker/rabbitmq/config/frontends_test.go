package config_test

import (
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/hashicorp/terraform-plugin-go/tfprotov6"
	"github.com/hashicorp/terraform-plugin-go/tftypes"

	"github.com/redeliver/terraform-provider-redeliver/internal/command"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// settings are texts by the names of the provider's attributes.
type settings map[string]string

// TestProviderAndCommandAgree gives the same settings to the provider and to the command, and compares who asks the
// broker. It changes the environment, which both read, and so does not run beside other tests.
func TestProviderAndCommandAgree(t *testing.T) {
	tokenFile := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(tokenFile, []byte("filed\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	user := func(more settings) settings {
		all := settings{"username": "u", "password": "p"}
		maps.Copy(all, more)
		return all
	}
	const asUser, asToken, asFile, asNobody = "Basic dTpw", "Bearer t", "Bearer filed", "nobody"
	for name, test := range map[string]struct {
		env   settings
		given settings // by attributes, and by flags
		want  string   // the Authorization header, or a part of the error
	}{
		"user":                                 {env: user(nil), want: asUser},
		"token":                                {env: settings{"token": "t"}, want: asToken},
		"token file":                           {env: settings{"token_file": tokenFile}, want: asFile},
		"token beside a user":                  {env: user(settings{"token": "t"}), want: asToken},
		"token beside a password":              {env: settings{"token": "t", "password": "p"}, want: asToken},
		"token file beside a user":             {env: user(settings{"token_file": tokenFile}), want: asFile},
		"token file beside a token":            {env: settings{"token": "t", "token_file": tokenFile}, want: asFile},
		"given user over a token":              {env: settings{"token": "t", "password": "p"}, given: settings{"username": "u"}, want: asUser},
		"given token file over a user":         {env: user(nil), given: settings{"token_file": tokenFile}, want: asFile},
		"given token file over a token":        {env: settings{"token": "t"}, given: settings{"token_file": tokenFile}, want: asFile},
		"given user beside a given token file": {env: settings{"password": "p"}, given: settings{"username": "u", "token_file": tokenFile}, want: asUser},
		"nobody":                               {want: "no username is set"},
		"password without a user":              {env: settings{"password": "p"}, want: "no username is set"},
		"headers without a user":               {env: settings{"headers": `{"X-User":"u"}`}, want: asNobody},
		"headers beside a password":            {env: settings{"headers": `{"X-User":"u"}`, "password": "p"}, want: asNobody},
		"headers that authenticate":            {env: settings{"headers": `{"authorization":"Bearer t"}`}, want: asToken},
		"no headers":                           {env: settings{"headers": `{}`}, want: asNobody},
		"headers that are no JSON":             {env: user(settings{"headers": "X-User: topsecret"}), want: "not a JSON object of strings"},
		"timeout of zero":                      {env: user(settings{"request_timeout": "0s"}), want: asUser},
		"timeout without a unit":               {env: user(settings{"request_timeout": "5"}), want: `duration "5"`},
		"no retries":                           {env: user(settings{"max_retries": "0"}), want: asUser},
		"many retries":                         {env: user(settings{"max_retries": "500"}), want: asUser},
		"very many retries":                    {env: user(settings{"max_retries": "5000000000"}), want: asUser},
		"retries below zero":                   {env: user(settings{"max_retries": "-1"}), want: `"-1"`},
		"retries that are no number":           {env: user(settings{"max_retries": "many"}), want: `"many"`},
		"insecure":                             {env: user(settings{"insecure": "T"}), want: asUser},
		"insecure that is no boolean":          {env: user(settings{"insecure": "perhaps"}), want: `"perhaps" is neither true nor false`},
		"EXTERNAL without a certificate":       {env: user(settings{"auth_mechanism": "EXTERNAL"}), want: asUser},
		"EXTERNAL without a user":              {env: settings{"auth_mechanism": "EXTERNAL"}, want: asNobody},
		"another mechanism":                    {env: user(settings{"auth_mechanism": "external"}), want: `"external" is not one of PLAIN, EXTERNAL`},
		"several addresses":                    {env: user(settings{"endpoints": "URL, http://127.0.0.1:1,"}), want: asUser},
		"an address with credentials":          {env: user(settings{"endpoints": "http://a:topsecret@127.0.0.1:1"}), want: `"http://127.0.0.1:1" contains credentials`},
		"given address over another":           {env: user(settings{"endpoints": "http://127.0.0.1:1"}), given: settings{"endpoints": "URL"}, want: asUser},
		"CA file that is not there":            {env: user(settings{"ca_cert": "/nowhere"}), want: "no such file"},
		"CA file without certificates":         {env: user(settings{"ca_cert": tokenFile}), want: "no certificate"},
		"given CA file over another":           {env: user(settings{"ca_cert": "/nowhere"}), given: settings{"ca_cert": tokenFile}, want: "no certificate"},
		"certificate without its key":          {env: user(settings{"client_cert": "-----BEGIN"}), want: "key"},
		"key that may be one":                  {env: user(settings{"client_cert": "-----BEGIN", "client_key": "topsecret"}), want: "no such file"},
		"proxy that is no URL":                 {env: user(settings{"http_proxy": "http://a:top%secret@127.0.0.1:1"}), want: "it is not a URL like http://HOST:PORT"},
		"proxy without a scheme":               {env: user(settings{"http_proxy": "a:topsecret@127.0.0.1:1"}), want: "http://HOST:PORT"},
		"user with a colon":                    {env: settings{"username": "a:b", "password": "topsecret"}, want: "colon"},
		"token file that is not there":         {env: settings{"token_file": "/nowhere/topsecret"}, want: "no such file"},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBroker(t)
			if test.env["endpoints"] == "" && test.given["endpoints"] == "" {
				for _, variable := range os.Environ() { // a test broker's are set too
					if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "REDELIVER_RABBITMQ_") {
						t.Setenv(name, "") // which restores it
						_ = os.Unsetenv(name)
					}
				}
				t.Setenv("REDELIVER_RABBITMQ_ENDPOINTS", b.URL)
			}
			for name, text := range test.env {
				t.Setenv("REDELIVER_RABBITMQ_"+strings.ToUpper(name), strings.Replace(text, "URL", b.URL, 1))
			}
			given := settings{}
			for name, text := range test.given {
				given[name] = strings.Replace(text, "URL", b.URL, 1)
			}
			for frontend, says := range map[string]string{"provider": configure(t, given), "command": verify(t, given)} {
				asked := b.first(frontend)
				if asked != test.want && (asked != "" || !strings.Contains(says, test.want)) || strings.Contains(says, "topsecret") {
					t.Errorf("%s: asked as %q, want %q: %s", frontend, asked, test.want, says)
				}
			}
		})
	}
}

// broker is a management API that notes who asks first.
type broker struct {
	*httptest.Server
	mu    sync.Mutex
	asked map[string]string // the Authorization header, by front end
}

func newBroker(t *testing.T) *broker {
	t.Helper()
	b := &broker{asked: map[string]string{}}
	b.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		frontend := "command"
		if strings.HasPrefix(r.UserAgent(), "terraform-provider-redeliver/") {
			frontend = "provider"
		}
		b.mu.Lock()
		defer b.mu.Unlock()
		if b.asked[frontend] == "" {
			b.asked[frontend] = "nobody"
			if who := r.Header.Get("Authorization"); who != "" {
				b.asked[frontend] = who
			}
		}
		w.WriteHeader(http.StatusNotFound)
	}))
	t.Cleanup(b.Close)
	return b
}

func (b *broker) first(frontend string) string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.asked[frontend]
}

// configure configures the provider with these attributes, and returns what it says.
func configure(t *testing.T, given settings) string {
	t.Helper()
	server, err := provider.NewServer("test")
	if err != nil {
		t.Fatal(err)
	}
	schema, err := server.GetProviderSchema(t.Context(), &tfprotov6.GetProviderSchemaRequest{})
	if err != nil {
		t.Fatal(err)
	}
	all, _ := schema.Provider.ValueType().(tftypes.Object)
	rabbitMQ, _ := all.AttributeTypes["rabbitmq"].(tftypes.Object)
	attributes := map[string]tftypes.Value{}
	for name, kind := range rabbitMQ.AttributeTypes {
		attributes[name] = tftypes.NewValue(kind, nil)
		if text, ok := given[name]; ok && kind.Is(tftypes.String) {
			attributes[name] = tftypes.NewValue(kind, text)
		} else if ok {
			attributes[name] = tftypes.NewValue(kind, []tftypes.Value{tftypes.NewValue(tftypes.String, text)})
		}
	}
	config := map[string]tftypes.Value{}
	for name, kind := range all.AttributeTypes {
		config[name] = tftypes.NewValue(kind, nil)
	}
	config["rabbitmq"] = tftypes.NewValue(rabbitMQ, attributes)
	value, err := tfprotov6.NewDynamicValue(all, tftypes.NewValue(all, config))
	if err != nil {
		t.Fatal(err)
	}
	response, err := server.ConfigureProvider(t.Context(), &tfprotov6.ConfigureProviderRequest{Config: &value})
	if err != nil {
		t.Fatal(err)
	}
	says, err := json.Marshal(response.Diagnostics)
	if err != nil {
		t.Fatal(err)
	}
	return strings.ReplaceAll(string(says), `\"`, `"`)
}

// flags are those of settings that have another name on the command line.
var flags = map[string]string{"endpoints": "management-url"}

// verify runs a command with these flags, and returns what it says.
func verify(t *testing.T, given settings) string {
	t.Helper()
	m, err := rmqtopology.Spec{Identity: rmqtopology.Identity{Topic: "orders", VHost: "/"}, AllowMessageLoss: true}.Manifest()
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	manifest := filepath.Join(dir, "orders.json")
	if err := os.WriteFile(manifest, m.Encode(), 0o600); err != nil {
		t.Fatal(err)
	}
	out, err := os.Create(filepath.Join(dir, "out"))
	if err != nil {
		t.Fatal(err)
	}
	defer out.Close()
	args := []string{"verify", manifest}
	for _, name := range slices.Sorted(maps.Keys(given)) {
		flag, ok := flags[name]
		if !ok {
			flag = strings.ReplaceAll(name, "_", "-")
		}
		args = append(args, "--"+flag+"="+given[name])
	}
	command.Run(t.Context(), "test", args, command.Streams{Out: out, Err: out})
	if _, err := out.Seek(0, io.SeekStart); err != nil {
		t.Fatal(err)
	}
	says, err := io.ReadAll(out)
	if err != nil {
		t.Fatal(err)
	}
	return string(says)
}
