package natsapi

import (
	"encoding/base64"
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

func TestRenewalStartsShortlyBeforeExpiry(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		for lifetime, want := range map[time.Duration]time.Duration{time.Minute: 12 * time.Second, time.Hour: time.Minute} {
			var c Conn
			expires := time.Now().Add(lifetime)
			c.noteLogin("a." + base64.RawURLEncoding.EncodeToString(fmt.Appendf(nil, `{"exp":%d}`, expires.Unix())) + ".c")
			if lead := expires.Sub(*c.renewAt.Load()); lead != want {
				t.Errorf("a JWT for %s is renewed %s early, want %s", lifetime, lead, want)
			}
		}
	})
}
