package natsadmin

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/tlsconfig"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
)

// Settings are the connection settings, by the names of the provider's attributes: url, domain, username, password,
// token, credentials, nkey_seed, ca_cert, client_cert, client_key and tls_first.
type Settings struct {
	// Given are the attributes or flags that are set. The others come from the environment.
	Given  map[string]string
	Getenv func(string) string
}

// EnvName is the environment variable of a setting, such as REDELIVER_NATS_URL.
func EnvName(setting string) string { return "REDELIVER_NATS_" + strings.ToUpper(setting) }

// Text is the text of a setting, "" if it is not set.
func (s Settings) Text(setting string) string {
	if text, given := s.Given[setting]; given {
		return text
	}
	return s.Getenv(EnvName(setting))
}

// Read makes the configuration of a connection. No error quotes a secret.
func (s Settings) Read() (natsapi.Config, error) {
	cfg := natsapi.Config{URL: s.Text("url"), Domain: s.Text("domain")}
	if cfg.URL == "" {
		return cfg, fmt.Errorf("no NATS server is configured: set %s, for example to nats://localhost:4222", EnvName("url"))
	}
	if _, err := natsapi.Hosts(cfg.URL); err != nil {
		return cfg, err
	}
	if err := natstopology.ValidateDomain(cfg.Domain); err != nil {
		return cfg, err
	}
	identity, err := s.identity()
	if err != nil {
		return cfg, err
	}
	if identity != nil {
		cfg.Options = append(cfg.Options, identity)
	}
	if ca, cert, key := s.Text("ca_cert"), s.Text("client_cert"), s.Text("client_key"); ca+cert+key != "" {
		if cfg.TLS, err = tlsconfig.Load(ca, cert, key); err != nil {
			return cfg, fmt.Errorf("TLS for NATS: %w", err)
		}
	}
	if text := s.Text("tls_first"); text != "" {
		first, err := strconv.ParseBool(text)
		if err != nil {
			return cfg, fmt.Errorf("%s is %q: use true or false", EnvName("tls_first"), text)
		}
		if first {
			cfg.Options = append(cfg.Options, nats.TLSHandshakeFirst())
		}
	}
	return cfg, nil
}

// identity is the option that authenticates; nil if there is none. A given identity replaces any in the environment.
func (s Settings) identity() (nats.Option, error) {
	var given, set []string
	for _, setting := range []string{"username", "token", "credentials", "nkey_seed"} {
		if s.Given[setting] != "" {
			given = append(given, setting)
		}
		if s.Text(setting) != "" {
			set = append(set, setting)
		}
	}
	if len(given) > 0 {
		set = given
	}
	switch {
	case len(set) > 1:
		return nil, fmt.Errorf("the NATS settings %s are both set: use only one", strings.Join(set[:2], " and "))
	case len(set) == 0 && s.Text("password") != "":
		return nil, errors.New("a NATS password is set without a username: set both, or neither")
	case len(set) == 0:
		return nil, nil
	}
	switch text := s.Text(set[0]); set[0] {
	case "username":
		return nats.UserInfo(text, s.Text("password")), nil
	case "token":
		return nats.Token(text), nil
	case "credentials":
		return credentials(text)
	default:
		return nkey(text)
	}
}

// credentials takes the content of a .creds file, or its name.
func credentials(text string) (nats.Option, error) {
	content, err := tlsconfig.Read(tlsconfig.Key, text)
	if err == nil {
		_, err = nkeys.ParseDecoratedUserNKey(content)
	}
	if err != nil {
		return nil, errors.New("the NATS credentials cannot be read: give the name or the content of a user's .creds file")
	}
	return nats.UserCredentialBytes(content), nil
}

func nkey(seed string) (nats.Option, error) {
	pair, err := nkeys.ParseDecoratedUserNKey([]byte(strings.TrimSpace(seed)))
	if err != nil {
		return nil, errors.New("the NATS nkey_seed is invalid: give a user's seed, which starts with SU")
	}
	public, err := pair.PublicKey()
	return nats.Nkey(public, pair.Sign), err
}
