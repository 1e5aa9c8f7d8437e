package command

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"slices"
	"strings"

	"github.com/rabbitmq/amqp091-go"
	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/config"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops/opsbrokers"
)

// envAMQPURL names the AMQP URL that applications have, with credentials in it.
const envAMQPURL = "AMQP_URL"

// envVHost is the default of --vhost. Unlike the flag, it does not say that an argument is a name and not a file.
var envVHost = config.EnvName("vhost")

// connection is what flags say of the broker. What they leave out comes from the environment, by the variables that the
// provider reads.
type connection struct {
	management, amqp        []string
	username, passwordFile  string
	tokenFile               string
	caCert, clientCert, key string
	insecure                bool

	typed *string // the password, where it was asked for
}

// connects adds the flags of a command that talks to a manifest's broker.
func (a *app) connects(cmd *cobra.Command) *cobra.Command {
	for _, k := range opsbrokers.Kinds {
		for _, f := range k.Flags {
			cmd.Flags().String(f.Name, "", f.Usage)
		}
	}
	return a.connectsRabbitMQ(cmd)
}

// connectsRabbitMQ adds those of a command that talks to RabbitMQ.
func (a *app) connectsRabbitMQ(cmd *cobra.Command) *cobra.Command {
	c, f := &a.conn, cmd.Flags()
	env := func(text, attribute string) string {
		return text + " (or " + config.EnvName(attribute) + ")"
	}
	f.StringSliceVar(&c.management, "management-url", nil, env("RabbitMQ management API URLs, such as https://host:15671", "endpoints"))
	f.StringSliceVar(&c.amqp, "amqp-url", nil, env("AMQP addresses of the same broker, such as amqps://host:5671", "amqp_endpoints")+"; "+envAMQPURL+" can also contain credentials")
	f.StringVar(&c.username, "username", "", env("RabbitMQ username", "username")+"; the password comes from "+config.EnvName("password")+", --password-file or a prompt")
	f.StringVar(&c.passwordFile, "password-file", "", "file that contains the password")
	f.StringVar(&c.tokenFile, "token-file", "", env("file that contains an OAuth 2 access token, instead of a username and password", "token_file")+"; reread for every request")
	f.StringVar(&c.caCert, "ca-cert", "", env("CA bundle file (PEM)", "ca_cert"))
	f.StringVar(&c.clientCert, "client-cert", "", env("client certificate file (PEM)", "client_cert"))
	f.StringVar(&c.key, "client-key", "", env("client private key file (PEM)", "client_key"))
	f.BoolVar(&c.insecure, "insecure", false, env("skip TLS certificate verification", "insecure"))
	return cmd
}

// checkAddresses refuses addresses of a flag that have credentials in them, or another scheme than these.
func checkAddresses(flag string, addresses []string, schemes ...string) error {
	for _, text := range addresses {
		u, err := url.Parse(text)
		switch {
		case strings.Contains(text, "@"): // which no other part of an address has
			return usagef("--%s contains credentials, which other users can see in the process list and the shell saves in its "+
				"history. Use --username, and supply the password with %s, --password-file or the prompt", flag, config.EnvName("password"))
		case err != nil || u.Host == "" || !slices.Contains(schemes, u.Scheme):
			return usagef("--%s %q is not a URL that starts with %s://: write %s://HOST:PORT", flag, text, strings.Join(schemes, ":// or "), schemes[0])
		}
	}
	return nil
}

// settings are the flags that are set, over the environment.
func (c *connection) settings() config.Settings {
	labels := map[string]string{}
	s := config.Settings{Given: map[string][]string{}, Label: func(setting string) string { return labels[setting] }, Getenv: os.Getenv}
	insecure := ""
	if c.insecure {
		insecure = "true"
	}
	for _, f := range []struct {
		setting, flag string
		texts         []string
	}{
		{"endpoints", "management-url", c.management},
		{"amqp_endpoints", "amqp-url", c.amqp},
		{"username", "username", []string{c.username}},
		{"token_file", "token-file", []string{c.tokenFile}},
		{"ca_cert", "ca-cert", []string{c.caCert}},
		{"client_cert", "client-cert", []string{c.clientCert}},
		{"client_key", "client-key", []string{c.key}},
		{"insecure", "insecure", []string{insecure}},
	} {
		labels[f.setting] = "--" + f.flag
		if len(f.texts) > 0 && f.texts[0] != "" {
			s.Given[f.setting] = f.texts
		}
	}
	return s
}

// config is how to reach the broker and as whom. amqpURL is the whole URL of an application, where that says where AMQP is.
func (a *app) config(ctx context.Context) (cfg rmqadmin.Config, amqpURL string, err error) {
	c := &a.conn
	if err := cmp.Or(checkAddresses("management-url", c.management, "http", "https"), checkAddresses("amqp-url", c.amqp, "amqp", "amqps")); err != nil {
		return cfg, "", err
	}
	settings := c.settings()
	cfg, wrong := settings.Read()
	if len(wrong) > 0 {
		return cfg, "", fmt.Errorf("%s: %w", settings.Source(wrong[0].Setting), wrong[0])
	}
	cfg.UserAgent = "redeliver/" + a.version
	application := &url.URL{}
	if text := os.Getenv(envAMQPURL); text != "" {
		if application, err = url.Parse(text); err != nil {
			return cfg, "", fmt.Errorf("%s is not a valid URL: write amqp://user:password@host:5672, and percent-encode special characters", envAMQPURL)
		}
		if len(cfg.AMQPEndpoints) == 0 {
			amqpURL = text
		}
	}
	switch {
	case cfg.Token != nil:
	case cfg.Username != "":
		cfg.Password, err = a.password(ctx, cfg.Username, cfg.External)
	default:
		cfg.Username = application.User.Username()
		cfg.Password, _ = application.User.Password()
	}
	return cfg, amqpURL, err
}

// password comes from a file, from the environment or from a prompt, which asks once.
func (a *app) password(ctx context.Context, user string, external bool) (string, error) {
	c := &a.conn
	switch {
	case c.typed != nil:
		return *c.typed, nil
	case c.passwordFile != "":
		text, err := config.ReadSecret(c.passwordFile)
		if err != nil {
			err = fmt.Errorf("--password-file: %w", err)
		}
		return text, err
	}
	if text, set := os.LookupEnv(config.EnvName("password")); set {
		return text, nil
	}
	if external {
		return "", nil
	}
	if !isTerminal(a.std.In) {
		return "", fmt.Errorf("no password is set for user %q: set %s or --password-file", user, config.EnvName("password"))
	}
	terminal := int(a.std.In.Fd())
	before, err := term.MakeRaw(terminal) // nothing that is typed is shown from before it is asked for
	if err != nil {
		return "", fmt.Errorf("reading the password: %w", err)
	}
	typed, err := ops.Await(ctx, func() (string, error) {
		prompt := term.NewTerminal(struct {
			io.Reader
			io.Writer
		}{a.std.In, a.err}, "")
		return prompt.ReadPassword("Password for user " + shown(user) + ": ")
	})
	_ = term.Restore(terminal, before) // a terminal that is gone needs nothing
	if errors.Is(err, io.EOF) {        // which is what Ctrl-C is while a terminal is asked so
		err = ErrInterrupted
	}
	if err != nil {
		fmt.Fprintln(a.err)
		return "", fmt.Errorf("reading the password: %w", err)
	}
	c.typed = &typed
	return typed, nil
}

// amqpBroker is how to reach the broker over AMQP.
func amqpBroker(cfg rmqadmin.Config, amqpURL, vhost string) (*amqp.Broker, error) {
	made := amqp.Config{URL: amqpURL, VHost: vhost, Name: "redeliver command"}
	if cfg.Username != "" || cfg.Token != nil || cfg.External {
		made.SASL = cfg.SASL
	}
	if amqpURL == "" {
		if len(cfg.AMQPEndpoints) == 0 {
			return nil, fmt.Errorf("this command needs AMQP, but no AMQP address is set: set --amqp-url, %s or %s", config.EnvName("amqp_endpoints"), envAMQPURL)
		}
		if made.SASL == nil {
			return nil, fmt.Errorf("no username is set: set --username, %s, a token, or %s with credentials", config.EnvName("username"), envAMQPURL)
		}
		made.URL = cfg.AMQPEndpoints[0]
		for _, other := range cfg.AMQPEndpoints[1:] {
			u, err := url.Parse(other)
			if err != nil || u.Host == "" {
				return nil, errors.New("an AMQP address is not a valid URL: write amqp://host:5672")
			}
			made.Addresses = append(made.Addresses, u.Host)
		}
	}
	// What an application's own URL says of certificates (its parameters) is left to it.
	if uri, err := amqp091.ParseURI(made.URL); err == nil && uri.Scheme == "amqps" && uri.CACertFile == "" && uri.CertFile == "" {
		made.TLS = cfg.TLS
	}
	broker, err := amqp.NewBroker(made)
	if err != nil {
		return nil, fmt.Errorf("invalid AMQP address: %w", err)
	}
	return broker, nil
}
