package redisapi

import (
	"cmp"
	"net"
	"net/url"
	"regexp"
	"strings"
)

const sentinelForm = "redis+sentinel://HOST:26379,HOST:26379/MASTER"

// These match the scheme, the credentials, the hosts, the master's name if any, and the database with any options.
var (
	sentinelURL = regexp.MustCompile(`^(rediss?)\+sentinel://([^/?#]*@)?([^/?#@]+)/([^/?#@]+)([^@]*)$`)
	clusterURL  = regexp.MustCompile(`^(rediss?)://([^/?#]*@)?([^/?#@]*,[^/?#@]*)()([^@]*)$`)
)

// hostList is the sentinels of a master, or several nodes of a cluster.
type hostList struct {
	addresses []string
	// master is "" for a cluster.
	master string
}

func (l hostList) String() string {
	return strings.TrimSuffix(strings.Join(l.addresses, ",")+"/"+l.master, "/")
}

// splitHosts takes a list of hosts out of a URL, and leaves a plain URL with the first host and the other settings. It
// returns any other URL as it is, and "" for an invalid list.
func splitHosts(text string) (plainURL string, list hostList) {
	parts, defaultPort := sentinelURL.FindStringSubmatch(text), "26379"
	if parts == nil {
		parts, defaultPort = clusterURL.FindStringSubmatch(text), "6379"
	}
	if parts == nil {
		return text, list
	}
	for host := range strings.SplitSeq(parts[3], ",") {
		u, err := url.Parse("//" + host)
		if err != nil || u.Hostname() == "" {
			return "", hostList{}
		}
		list.addresses = append(list.addresses, net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), defaultPort)))
	}
	list.master = parts[4]
	return parts[1] + "://" + parts[2] + list.addresses[0] + parts[5], list
}
