package rmqadmin

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/secret"
)

// authorize corrects the basic authentication header that rabbit-hole, the management API library, always sets. It
// replaces the header with the bearer token, or with the current password, or removes it if there is no user.
func (cfg Config) authorize(headers http.Header) error {
	switch {
	case cfg.Token != nil:
		token, err := cfg.token()
		if err != nil {
			return err
		}
		headers.Set("Authorization", "Bearer "+token)
	case cfg.Username == "":
		headers.Del("Authorization")
	case cfg.PasswordFile != nil:
		password, err := cfg.PasswordFile()
		if err != nil {
			return fmt.Errorf("the password: %w", err)
		}
		(&http.Request{Header: headers}).SetBasicAuth(cfg.Username, password)
	}
	return nil
}

// token returns the current access token. It refuses a malformed token, which a header could not carry.
func (cfg Config) token() (string, error) {
	text, err := cfg.Token()
	if err != nil {
		return "", fmt.Errorf("%w: %w", ErrToken, err)
	}
	token := strings.TrimSpace(text)
	if token == "" {
		return "", fmt.Errorf("%w: it is empty", ErrToken)
	}
	if strings.ContainsAny(token, " \t") || !validHeaderValue(token) {
		return "", fmt.Errorf("%w: it contains spaces or line breaks", ErrToken)
	}
	return token, nil
}

// tokenCheckInterval bounds how long an open AMQP connection keeps a token that was replaced.
const tokenCheckInterval = 5 * time.Second

// credentials returns the current login for AMQP.
func (cfg Config) credentials(context.Context) (c amqp.Credentials, err error) {
	c.User, c.Password = cfg.Username, cfg.Password
	switch {
	case cfg.Token != nil:
		// The token is sent as the password. RabbitMQ reads the user name from it.
		c.Password, err = cfg.token()
		c.Expires = time.Now().Add(tokenCheckInterval)
		if expires := secret.Expiry(c.Password); !expires.IsZero() && expires.Before(c.Expires) {
			c.Expires = expires
		}
	case cfg.PasswordFile != nil:
		c.Password, err = cfg.PasswordFile()
	}
	return c, err
}

// Authenticate makes AMQP connections log in as the configured user, if there is one, and renew a token.
func (cfg Config) Authenticate(to *amqp.Config) {
	u, err := url.Parse(to.URL)
	switch {
	case err != nil: // amqp.NewBroker reports it
		return
	case cfg.External:
		query := u.Query()
		query.Set("auth_mechanism", "external")
		u.RawQuery = query.Encode()
	case cfg.Username != "" || cfg.Token != nil:
		// Errors take the user's name from the URL.
		u.User, to.Credentials = url.User(cfg.Username), cfg.credentials
	}
	to.URL = u.String()
}

// identity describes the management API's user, for error messages.
func (cfg Config) identity() string {
	switch {
	case cfg.Token != nil:
		return "the access token's user"
	case cfg.Username == "":
		return "an anonymous user (no username or token is configured)"
	}
	return fmt.Sprintf("user %q", cfg.Username)
}

// scopeHint returns a hint that names the scope which the token lacks, or "" if no token is used.
func (cfg Config) scopeHint(missingScope string) string {
	if cfg.Token == nil {
		return ""
	}
	return " (a token needs a scope like rabbitmq." + missingScope + ", where rabbitmq is the broker's resource_server_id)"
}

// amqpIdentity describes the AMQP user, for error messages.
func (cfg Config) amqpIdentity() string {
	if cfg.External {
		return "the client certificate's user"
	}
	return cfg.identity()
}

// loginAdvice returns the likely cause of a refused login to the management API.
func (cfg Config) loginAdvice() string {
	switch {
	case cfg.Token != nil:
		if token, err := cfg.token(); err == nil {
			if expiresAt := secret.Expiry(token); !expiresAt.IsZero() && expiresAt.Before(time.Now()) {
				return "the access token expired at " + expiresAt.UTC().Format(time.RFC3339) +
					": get a new one. To renew a token during a run, use token_file"
			}
		}
		return "RabbitMQ does not accept the access token: check that rabbitmq_auth_backend_oauth2 trusts its issuer, " +
			"and that its audience (aud) includes the broker's resource_server_id"
	case cfg.Username == "":
		return "the request was sent without authentication, and no proxy added any. " +
			"The management API does not accept a client certificate as a login: set username and password, or a token"
	case cfg.Password == "" && cfg.PasswordFile == nil:
		return fmt.Sprintf("no password is set for user %q: set password or REDELIVER_RABBITMQ_PASSWORD", cfg.Username)
	}
	return fmt.Sprintf("RabbitMQ does not accept user %q with this password: check both. "+
		"The same error occurs if the user lacks the management tag or is limited to localhost, like \"guest\"", cfg.Username)
}

// amqpLoginAdvice returns the likely cause of a refused AMQP login, or "" for any other error.
func (cfg Config) amqpLoginAdvice(err error) string {
	var refusal *amqp091.Error
	switch {
	case errors.Is(err, amqp091.ErrSASL) && cfg.External:
		return "the broker does not offer EXTERNAL: enable the plugin rabbitmq_auth_mechanism_ssl, and add EXTERNAL to auth_mechanisms"
	case !errors.As(err, &refusal) || refusal.Code != amqp091.AccessRefused:
		return ""
	case cfg.External:
		return "the broker has no user with the name in the client certificate: create the user, or check ssl_cert_login_from"
	case cfg.Token != nil:
		return cfg.loginAdvice()
	}
	return ""
}

// proxy returns the function that selects a request's HTTP proxy.
func (cfg Config) proxy() func(*http.Request) (*url.URL, error) {
	if cfg.Proxy != nil {
		return http.ProxyURL(cfg.Proxy)
	}
	return http.ProxyFromEnvironment
}
