package secret

import (
	"encoding/base64"
	"encoding/json"
	"strings"
	"time"
)

// Expiry returns the time in a JWT's exp claim, or zero if the claim cannot be read. The token may follow a scheme,
// such as "Bearer".
func Expiry(token string) time.Time {
	parts := strings.Split(token, ".")
	if len(parts) != 3 {
		return time.Time{}
	}
	text, err := base64.RawURLEncoding.DecodeString(parts[1])
	var claims struct {
		Expires float64 `json:"exp"`
	}
	if err != nil || json.Unmarshal(text, &claims) != nil || claims.Expires == 0 {
		return time.Time{}
	}
	return time.Unix(int64(claims.Expires), 0)
}

// isBrokenToken reports whether text is a JWT that has expired, or only the beginning of one. last is a whole JWT, and
// tokens with the same header have signatures of the same length.
func isBrokenToken(text, last string) bool {
	parts, lastParts := strings.Split(strings.TrimSpace(text), "."), strings.Split(strings.TrimSpace(last), ".")
	if len(parts) != 3 {
		return true
	}
	expires := Expiry(text)
	return !expires.IsZero() && expires.Before(time.Now()) || parts[0] == lastParts[0] && len(parts[2]) < len(lastParts[2])
}
