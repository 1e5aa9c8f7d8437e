package redisapi

import (
	"cmp"
	"net"
	"net/url"
	"regexp"
	"strings"

	"github.com/redis/go-redis/v9"
)

const sentinelForm = "redis+sentinel://HOST:26379,HOST:26379/MASTER"

// sentinelURL matches the scheme, the credentials, the hosts, the master's name, and the database with any options.
var sentinelURL = regexp.MustCompile(`^(rediss?)\+sentinel://([^/?#]*@)?([^/?#@]+)/([^/?#@]+)([^@]*)$`)

// sentinels are the servers that know the address of a master.
type sentinels struct {
	addresses []string
	master    string
}

func (s sentinels) String() string { return strings.Join(s.addresses, ",") + "/" + s.master }

// splitSentinels takes the sentinels out of a URL, and leaves a plain URL with the master's settings. It returns any
// other URL as it is.
func splitSentinels(text string) (plainURL string, result sentinels) {
	parts := sentinelURL.FindStringSubmatch(text)
	if parts == nil {
		return text, result
	}
	for host := range strings.SplitSeq(parts[3], ",") {
		u, err := url.Parse("//" + host)
		if err != nil || u.Hostname() == "" {
			return text, sentinels{}
		}
		result.addresses = append(result.addresses, net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "26379")))
	}
	result.master = parts[4]
	return parts[1] + "://" + parts[2] + result.addresses[0] + parts[5], result
}

// client connects to the current master, and follows a failover. o are the options of the plain URL.
func (s sentinels) client(cfg Config, o *redis.Options) *redis.Client {
	if o.TLSConfig != nil && (cfg.TLS == nil || cfg.TLS.ServerName == "") {
		o.TLSConfig.ServerName = "" // each server is verified by the name under which it is dialed
	}
	failover := &redis.FailoverOptions{
		MasterName: s.master, SentinelAddrs: s.addresses,
		SentinelUsername: cfg.SentinelUsername, SentinelPassword: cfg.SentinelPassword,
		Username: o.Username, Password: o.Password, DB: o.DB, TLSConfig: o.TLSConfig, ClientName: o.ClientName,
		DialTimeout: o.DialTimeout, ReadTimeout: o.ReadTimeout, WriteTimeout: o.WriteTimeout, PoolSize: o.PoolSize,
		MaxRetries: o.MaxRetries, DialerRetries: o.DialerRetries, Protocol: o.Protocol,
		DisableIdentity: true, ContextTimeoutEnabled: true, Dialer: o.Dialer,
		CredentialsProviderContext: o.CredentialsProviderContext, ConnMaxLifetime: o.ConnMaxLifetime,
	}
	if cfg.Credentials != nil {
		failover.SentinelUsername, failover.SentinelPassword, failover.OnConnect = "", "", cfg.logInToSentinel
	}
	*pipelinePoolSize(failover) = *pipelinePoolSize(o)
	return redis.NewFailoverClient(failover)
}
