package amqp

import (
	"context"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/secret"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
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
	// Expires is when the broker stops accepting Password. The zero value means the expiry of a JWT, or else never.
	Expires time.Time
}

// authenticate sets cfg.SASL from the Credentials callback. Without one, the URL's credentials apply.
func (b *Broker) authenticate(ctx context.Context, cfg *amqp091.Config) (Credentials, error) {
	if b.cfg.Credentials == nil {
		return Credentials{}, nil
	}
	c, err := b.credentials(ctx)
	if err != nil {
		return c, &CredentialsError{err}
	}
	b.callbackUser.Store(&c.User)
	cfg.SASL = []amqp091.Authentication{&amqp091.PlainAuth{Username: c.User, Password: c.Password}}
	return c, nil
}

func (b *Broker) credentials(ctx context.Context) (Credentials, error) {
	c, err := b.cfg.Credentials(ctx)
	if c.Expires.IsZero() {
		c.Expires = secret.Expiry(c.Password)
	}
	return c, err
}

// CredentialsError is an error of [Config].Credentials.
type CredentialsError struct{ Err error }

func (e *CredentialsError) Error() string { return "getting credentials: " + e.Err.Error() }

// Unwrap returns the callback's error.
func (e *CredentialsError) Unwrap() error { return e.Err }

// renewCredentials tells the broker a new secret before the old one expires, until the connection ends. If renewal
// keeps failing, the broker closes the connection, and the next dial asks for new credentials.
func (b *Broker) renewCredentials(c *Conn, current Credentials) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	closes := c.NotifyClose(make(chan *amqp091.Error, 1))
	go func() {
		<-closes //nolint:errcheck // the close reason does not matter here
		cancel()
	}()
	for !current.Expires.IsZero() {
		remainingLifetime := time.Until(current.Expires)
		if sleep.For(ctx, max(minRenewalInterval, remainingLifetime-remainingLifetime/renewalDivisor)) != nil {
			return
		}
		next, err := b.credentials(ctx)
		if err == nil && next.Password != current.Password {
			err = c.UpdateSecret(next.Password, "renewed before it expires")
		}
		switch {
		case err == nil:
			current = next
		case ctx.Err() == nil && b.cfg.OnRenewalError != nil:
			b.cfg.OnRenewalError(FormatReply(err), current.Expires)
		}
	}
}
