package command

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/rabbitmq/amqp091-go"
	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/awslogin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/config"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops/opsbrokers"
)

// envAMQPURL is the variable in which applications keep their AMQP URL, including credentials.
const envAMQPURL = "AMQP_URL"

// envVHost is the environment variable with the default of --vhost. Passing --vhost also confirms that an argument
// which is not an existing file is a queue or topic name. Setting the variable does not.
var envVHost = config.EnvName("vhost")

// envNoTestRead is the environment variable that sets NoTestRead for commands and the page.
var envNoTestRead = config.EnvName("no_test_read")

// connectionFlags holds RabbitMQ's addresses; [loginFlags] lists the flags for credentials and TLS. An unset flag falls
// back to the environment variable that the Terraform provider reads.
type connectionFlags struct {
	management, amqp []string
	insecure         bool

	typedPassword *string // nil until the user has answered the password prompt
	// usesRabbitMQ and hasWarned belong to [app.useBrokers].
	usesRabbitMQ, hasWarned atomic.Bool
}

// addConnectionFlags adds the flags of a command that talks to a manifest's broker.
func (a *app) addConnectionFlags(cmd *cobra.Command) *cobra.Command {
	for _, k := range opsbrokers.Kinds {
		for _, f := range k.Flags {
			cmd.Flags().String(f.Name, "", f.Usage)
		}
	}
	c, f := &a.conn, cmd.Flags()
	env := func(text, attribute string) string { return text + " (or " + config.EnvName(attribute) + ")" }
	f.StringSliceVar(&c.management, "management-url", nil, env("RabbitMQ management API URLs, such as https://host:15671", "endpoints"))
	f.StringSliceVar(&c.amqp, "amqp-url", nil, env("AMQP addresses of the same broker, such as amqps://host:5671", "amqp_endpoints")+"; "+envAMQPURL+" can also contain credentials")
	f.String("username", "", env("username", "username")+"; the password comes from "+
		config.EnvName("password")+", --password-file or a prompt")
	f.String("password-file", "",
		env("file that contains the password", "password_file")+"; reread when it changes")
	f.String("token-file", "",
		env("file that contains an OAuth 2 access token, instead of a username and password", "token_file")+
			"; reread when it changes")
	f.String("ca-cert", "", env("CA bundle file (PEM)", "ca_cert"))
	f.String("client-cert", "", env("client certificate file (PEM)", "client_cert"))
	f.String("client-key", "", env("client private key file (PEM)", "client_key"))
	f.BoolVar(&c.insecure, "insecure", false, env("skip TLS certificate verification", "insecure"))
	return cmd
}

// checkAddresses returns a usage error if one of a flag's addresses contains credentials, or has none of the given
// schemes.
func checkAddresses(flag string, addresses []string, schemes ...string) error {
	for _, text := range addresses {
		u, err := url.Parse(text)
		switch {
		case strings.Contains(text, "@"): // only credentials put an @ into an address
			return usagef("--%s contains credentials, which other users can see in the process list and the shell saves in its "+
				"history. Use --username, and supply the password with %s, --password-file or the prompt", flag, config.EnvName("password"))
		case err != nil || u.Host == "" || !slices.Contains(schemes, u.Scheme):
			return usagef("--%s %q is not a URL that starts with %s://: write %s://HOST:PORT", flag, text, strings.Join(schemes, ":// or "), schemes[0])
		}
	}
	return nil
}

// settings returns the connection settings. A flag that is set overrides the environment.
func (a *app) settings() config.Settings {
	labels := map[string]string{"endpoints": "--management-url", "amqp_endpoints": "--amqp-url", "insecure": "--insecure"}
	given := map[string][]string{"endpoints": a.conn.management, "amqp_endpoints": a.conn.amqp}
	if a.conn.insecure {
		given["insecure"] = []string{"true"}
	}
	for flag, setting := range loginFlags {
		labels[setting], given[setting] = "--"+flag, []string{a.flag(flag)}
	}
	maps.DeleteFunc(given, func(_ string, texts []string) bool { return len(texts) == 0 || texts[0] == "" })
	return config.Settings{Given: given, Label: func(setting string) string { return labels[setting] }, Getenv: os.Getenv}
}

// config returns RabbitMQ's addresses and credentials. amqpURL is the value of AMQP_URL if no other AMQP address is
// set, and otherwise empty.
func (a *app) config(ctx context.Context, command string) (cfg rmqadmin.Config, amqpURL string, err error) {
	c := &a.conn
	if err := cmp.Or(checkAddresses("management-url", c.management, "http", "https"), checkAddresses("amqp-url", c.amqp, "amqp", "amqps")); err != nil {
		return cfg, "", err
	}
	settings := a.settings()
	cfg, settingErrs := settings.Read()
	if len(settingErrs) > 0 {
		return cfg, "", fmt.Errorf("%s: %w", settings.Source(settingErrs[0].Setting), settingErrs[0])
	}
	cfg.UserAgent = "redeliver/" + a.version
	appURL := &url.URL{}
	if text := os.Getenv(envAMQPURL); text != "" {
		if appURL, err = url.Parse(text); err != nil {
			return cfg, "", fmt.Errorf("%s is not a valid URL: write amqp://user:password@host:5672, and percent-encode special characters", envAMQPURL)
		}
		if len(cfg.AMQPEndpoints) == 0 {
			amqpURL = text
		}
	}
	if command == "consume" && cfg.Token == nil {
		a.warnOfUnusedLogin(appURL.User.Username(), cfg.Username)
	}
	switch {
	case cfg.Token != nil:
	case cfg.Username == "":
		cfg.Username = appURL.User.Username()
		cfg.Password, _ = appURL.User.Password()
		if cfg.Username != "" {
			cfg.PasswordFile = settings.File("password")
		}
	case cfg.PasswordFile == nil:
		cfg.Password, err = a.password(ctx, cfg.Username, cfg.External)
		if err != nil && !isTerminal(a.std.In) {
			err = errors.Join(missingSettings(cfg, amqpURL, command), err)
		}
	}
	if cfg.PasswordFile != nil {
		if _, err = cfg.PasswordFile(); err != nil {
			err = fmt.Errorf("%s: %w", settings.Source("password_file"), cmp.Or(errors.Unwrap(err), err))
		}
	}
	return cfg, amqpURL, err
}

// warnOfUnusedLogin warns if the provider's variable overrides the user in AMQP_URL. In the shell that ran Terraform, a
// sidecar would otherwise log in as the administrator unnoticed.
func (a *app) warnOfUnusedLogin(userInURL, user string) {
	if userInURL == "" || user == "" || user == userInURL || a.flag("username") != "" {
		return
	}

	a.logger().Warn(config.EnvName("username")+" overrides the login in "+envAMQPURL+": unset it to use that login",
		"user", user)
}

// missingSettings names all of RabbitMQ's settings that a command needs and lacks, so that one error has them all.
func missingSettings(cfg rmqadmin.Config, amqpURL, command string) (missing error) {
	if len(cfg.Endpoints) == 0 && command != "consume" && command != "publish" {
		missing = errors.New("no RabbitMQ management API URL is set: set --management-url or REDELIVER_RABBITMQ_ENDPOINTS, " +
			"such as http://localhost:15672; for another broker, see redeliver help connection")
	}
	needsAMQP := !slices.Contains([]string{"audit", "graph", "import-config", "list", "status", "verify"}, command)
	if len(cfg.AMQPEndpoints) == 0 && amqpURL == "" && needsAMQP {
		missing = errors.Join(missing, errNoAMQP)
	}
	if cfg.Username == "" && cfg.Token == nil && !cfg.External {
		missing = errors.Join(missing, errors.New("no username is set: set --username or REDELIVER_RABBITMQ_USERNAME, "+
			"with --password-file or REDELIVER_RABBITMQ_PASSWORD; or set a token, or AMQP_URL with credentials"))
	}
	return missing
}

var errNoAMQP = errors.New("no AMQP address is set: set --amqp-url, REDELIVER_RABBITMQ_AMQP_ENDPOINTS or AMQP_URL")

// password reads the password from the environment or a prompt. It prompts at most once.
func (a *app) password(ctx context.Context, user string, usesExternalAuth bool) (string, error) {
	c := &a.conn
	if c.typedPassword != nil {
		return *c.typedPassword, nil
	}
	if text, isSet := os.LookupEnv(config.EnvName("password")); isSet {
		return text, nil
	}
	if usesExternalAuth {
		return "", nil
	}
	if !isTerminal(a.std.In) {
		return "", fmt.Errorf("no password is set for user %q: set %s or --password-file", user, config.EnvName("password"))
	}

	typedPassword, err := a.askSecret(ctx, "Password for user "+sanitize(user)+": ")
	if err != nil {
		return "", fmt.Errorf("reading the password: %w", err)
	}
	c.typedPassword = &typedPassword
	return typedPassword, nil
}

// mfa returns the prompt for the MFA codes of AWS profiles, or nil without a terminal.
func (a *app) mfa(ctx context.Context) *awslogin.MFA {
	if !isTerminal(a.std.In) {
		return nil
	}

	return awslogin.NewMFA(func(device string) (string, error) {
		return a.askSecret(ctx, "MFA code for "+sanitize(device)+": ")
	})
}

// askSecret reads a line from the terminal without showing it.
func (a *app) askSecret(ctx context.Context, question string) (string, error) {
	terminal := int(a.std.In.Fd())
	oldState, err := term.MakeRaw(terminal) // turn the echo off before the prompt appears
	if err != nil {
		return "", err
	}

	answer, err := ops.Await(ctx, func() (string, error) {
		prompt := term.NewTerminal(struct {
			io.Reader
			io.Writer
		}{a.std.In, a.err}, "")
		return prompt.ReadPassword(question)
	})
	_ = term.Restore(terminal, oldState) // a closed terminal needs no restoring
	if errors.Is(err, io.EOF) {          // ReadPassword reports Ctrl-C as io.EOF
		err = ErrInterrupted
	}
	if err != nil {
		fmt.Fprintln(a.err)
	}
	return answer, err
}

// amqpBroker returns the AMQP dialer for a vhost. The parameter missing is the result of [missingSettings].
func amqpBroker(cfg rmqadmin.Config, amqpURL, vhost string, missing error) (*amqp.Broker, error) {
	amqpCfg := amqp.Config{URL: amqpURL, VHost: vhost, Name: "redeliver command"}
	if amqpURL == "" {
		if len(cfg.AMQPEndpoints) == 0 || cfg.Username == "" && cfg.Token == nil && !cfg.External {
			return nil, cmp.Or(missing, errNoAMQP)
		}
		amqpCfg.URL = cfg.AMQPEndpoints[0]
		for _, endpoint := range cfg.AMQPEndpoints[1:] {
			u, err := url.Parse(endpoint)
			if err != nil || u.Host == "" {
				return nil, errors.New("an AMQP address is not a valid URL: write amqp://host:5672")
			}
			amqpCfg.Addresses = append(amqpCfg.Addresses, u.Host)
		}
	}
	// If the URL's query parameters name certificates, they take precedence over the command's TLS settings.
	if uri, err := amqp091.ParseURI(amqpCfg.URL); err == nil && uri.Scheme == "amqps" && uri.CACertFile == "" &&
		uri.CertFile == "" {
		amqpCfg.TLS = cfg.TLS
	}
	cfg.Authenticate(&amqpCfg)
	broker, err := amqp.NewBroker(amqpCfg)
	if err != nil {
		return nil, fmt.Errorf("invalid AMQP address: %w", err)
	}
	return broker, nil
}
