package redisapi

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/redis/go-redis/v9"
)

// loginLifetime is how long a connection is used if credentials can change. Its successor logs in with the current
// ones, before a server closes the connection for an expired token.
const loginLifetime = time.Minute

// Credentials are the logins to a server and to its sentinels.
type Credentials struct {
	Username, Password                 string
	SentinelUsername, SentinelPassword string
}

// currentCredentials calls the callback, and takes what that leaves empty from the configuration.
func (cfg Config) currentCredentials(ctx context.Context, user, password string) (Credentials, error) {
	c, err := cfg.Credentials(ctx)
	if err != nil {
		// Wrap the error twice, because go-redis removes one layer of wrapping from the error of a handshake.
		return c, fmt.Errorf("%w", fmt.Errorf("getting the credentials: %w", err))
	}
	return Credentials{
		cmp.Or(c.Username, user), cmp.Or(c.Password, password),
		cmp.Or(c.SentinelUsername, cfg.SentinelUsername), cmp.Or(c.SentinelPassword, cfg.SentinelPassword),
	}, nil
}

// renewLogins makes the connections of o ask for the current credentials.
func (cfg Config) renewLogins(o *redis.Options) {
	user, password := o.Username, o.Password
	o.ConnMaxLifetime = cmp.Or(o.ConnMaxLifetime, loginLifetime)
	o.CredentialsProviderContext = func(ctx context.Context) (string, string, error) {
		c, err := cfg.currentCredentials(ctx, user, password)
		return c.Username, c.Password, err
	}
}

// sentinelLogin returns the current credentials for sentinels.
func (cfg Config) sentinelLogin(ctx context.Context) (user, password string, err error) {
	if cfg.Credentials == nil {
		return cfg.SentinelUsername, cfg.SentinelPassword, nil
	}
	c, err := cfg.currentCredentials(ctx, "", "")
	return c.SentinelUsername, c.SentinelPassword, err
}

// Exec runs a pipeline, after which each command has its own error. go-redis sets none if the login is refused.
func Exec(ctx context.Context, pipe redis.Pipeliner) {
	commands, err := pipe.Exec(ctx)
	if err != nil && !slices.ContainsFunc(commands, func(c redis.Cmder) bool { return c.Err() != nil }) {
		for _, c := range commands {
			c.SetErr(err)
		}
	}
}
