package kafkaapi

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"regexp"
	"time"

	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/tlsconfig"
)

// The client calls the functions in this file for each connection. It also logs in again on an open connection before
// the session that the broker has granted ends.

func (cfg Config) plain(ctx context.Context) (auth plain.Auth, err error) {
	if cfg.Credentials == nil {
		return plain.Auth{User: cfg.Username, Pass: cfg.Password}, nil
	}
	if auth.User, auth.Pass, err = cfg.Credentials(ctx); err != nil {
		err = fmt.Errorf("getting the credentials: %w", err)
	}
	return auth, err
}

func (cfg Config) scram(ctx context.Context) (scram.Auth, error) {
	auth, err := cfg.plain(ctx)
	return scram.Auth{User: auth.User, Pass: auth.Pass}, err
}

func (cfg Config) bearer(ctx context.Context) (oauth.Auth, error) {
	token, err := cfg.Token(ctx)
	if err != nil {
		err = fmt.Errorf("getting the OAuth token: %w", err)
	}
	return oauth.Auth{Token: token, Extensions: cfg.Extensions}, err
}

// The syntax of RFC 7628, which Kafka enforces.
var extensionName, extensionValue = regexp.MustCompile(`^[A-Za-z]+$`), regexp.MustCompile(`^[ -~]+$`)

func checkExtensions(extensions map[string]string) error {
	for name, value := range extensions {
		if !extensionName.MatchString(name) || name == "auth" || !extensionValue.MatchString(value) {
			return errors.New("a SASL extension for Kafka is invalid: use a name of letters other than auth, " +
				"and a value of printable ASCII, such as logicalCluster=lkc-abc123")
		}
	}
	return nil
}

// dialTLS dials like the client, with the current certificates.
func (cfg Config) dialTLS(ctx context.Context, network, address string) (net.Conn, error) {
	dialer := tls.Dialer{NetDialer: &net.Dialer{Timeout: 10 * time.Second}, Config: tlsconfig.Current(cfg.TLS)}
	return dialer.DialContext(ctx, network, address)
}
