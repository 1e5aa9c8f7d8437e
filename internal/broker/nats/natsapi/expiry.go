package natsapi

import (
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/secret"
)

// A connection is replaced with 1/renewalDivisor of its JWT's remaining lifetime left, but at most maxRenewalLead,
// because a renewal that fails is repeated until the JWT expires.
const (
	renewalDivisor = 5
	maxRenewalLead = time.Minute
)

// noteLogin records the JWT with which the connection logs in.
func (c *Conn) noteLogin(jwt string) {
	// Leave a JWT alone that is about to expire, or that only this machine's clock takes for expired.
	if expires := secret.Expiry(jwt); time.Until(expires) > time.Second {
		c.renewAt.Store(new(expires.Add(-min(time.Until(expires)/renewalDivisor, maxRenewalLead))))
	}
}

// NeedsRenewal reports whether the server will soon close the connection, because its JWT expires.
func (c *Conn) NeedsRenewal() bool {
	at := c.renewAt.Load()
	return at != nil && !time.Now().Before(*at)
}

// Renewal returns a channel that receives when the share's connection needs renewal, but no sooner than after
// minPause. It is nil for a login that does not expire.
func (s *Share) Renewal(minPause time.Duration) <-chan time.Time {
	at := s.parent.renewAt.Load()
	if at == nil {
		return nil
	}
	return time.After(max(minPause, time.Until(*at)))
}
