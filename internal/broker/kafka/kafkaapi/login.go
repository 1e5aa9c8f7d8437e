package kafkaapi

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"regexp"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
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

// tlsDialer dials like the client, with the current certificates.
type tlsDialer struct {
	cfg     *tls.Config
	timeout atomic.Int64
}

// OnNewClient implements kgo.HookNewClient. The client does not apply its dial timeout to a custom dialer.
func (d *tlsDialer) OnNewClient(client *kgo.Client) {
	timeout, _ := client.OptValue(kgo.DialTimeout).(time.Duration)
	d.timeout.Store(int64(timeout))
}

func (d *tlsDialer) dial(ctx context.Context, network, address string) (net.Conn, error) {
	dialer := tls.Dialer{
		NetDialer: &net.Dialer{Timeout: time.Duration(d.timeout.Load())}, Config: tlsconfig.Current(d.cfg),
	}
	return dialer.DialContext(ctx, network, address)
}

// isDialer reports whether an option is kgo.Dialer, the only one that conflicts with kgo.DialTLS.
func isDialer(opt kgo.Opt) bool {
	return ValidateOpts(opt) == nil && ValidateOpts(opt, kgo.DialTLS()) != nil
}
