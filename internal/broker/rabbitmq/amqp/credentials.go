package amqp

import (
	"context"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/sleep"
)

const (
	// renewalDivisor sets when a secret is renewed: with 1/renewalDivisor of its remaining lifetime left.
	renewalDivisor = 5
	// minRenewalInterval is the least time between two attempts.
	minRenewalInterval = time.Second
)

// Credentials are a user with a password, or with a token that expires.
type Credentials struct {
	User, Password string
	// Expires is when the broker stops accepting Password. The zero value means never.
	Expires time.Time
}

// authenticate sets cfg.SASL from the Credentials or SASL callback. If neither is set, the URL's credentials apply.
func (b *Broker) authenticate(ctx context.Context, cfg *amqp091.Config) (expires time.Time, err error) {
	switch {
	case b.cfg.Credentials != nil:
		c, err := b.cfg.Credentials(ctx)
		if err != nil {
			return time.Time{}, &CredentialsError{err}
		}
		cfg.SASL = []amqp091.Authentication{&amqp091.PlainAuth{Username: c.User, Password: c.Password}}
		return c.Expires, nil
	case b.cfg.SASL != nil:
		sasl, err := b.cfg.SASL()
		if err != nil {
			return time.Time{}, err
		}
		cfg.SASL = []amqp091.Authentication{sasl}
	}
	return time.Time{}, nil
}

// CredentialsError is an error of [Config].Credentials.
type CredentialsError struct{ Err error }

func (e *CredentialsError) Error() string { return "getting credentials: " + e.Err.Error() }

// Unwrap returns the callback's error.
func (e *CredentialsError) Unwrap() error { return e.Err }

// renewCredentials tells the broker a new secret before the old one expires, until the connection ends. If renewal
// keeps failing, the broker closes the connection, and the next dial asks for new credentials.
func (b *Broker) renewCredentials(c *Conn, expires time.Time) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	closes := c.NotifyClose(make(chan *amqp091.Error, 1))
	go func() {
		<-closes //nolint:errcheck // the close reason does not matter here
		cancel()
	}()
	for !expires.IsZero() {
		remainingLifetime := time.Until(expires)
		if sleep.For(ctx, max(minRenewalInterval, remainingLifetime-remainingLifetime/renewalDivisor)) != nil {
			return
		}
		next, err := b.cfg.Credentials(ctx)
		if err == nil {
			err = c.UpdateSecret(next.Password, "renewed before it expires")
		}
		switch {
		case err == nil:
			expires = next.Expires
		case ctx.Err() == nil && b.cfg.OnRenewalError != nil:
			b.cfg.OnRenewalError(FormatReply(err), expires)
		}
	}
}
