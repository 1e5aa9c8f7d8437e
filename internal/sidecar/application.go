package sidecar

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

const (
	probeTimeout = 5 * time.Second
	// maxResponseBytes bounds the headers of a response, and the part of its body that is read.
	maxResponseBytes = 64 << 10
)

// application is the HTTP server that handles the messages of all topics.
type application struct {
	// readyURL is nil without a readiness URL.
	url, readyURL *url.URL
	dialer        *dialer
	// client posts the messages. The function credentials returns what every request gets.
	client         client
	credentials    func() *credentials
	hasSecretFiles bool
	logins         logins
	// queue estimates how long requests wait inside the server. The field resends tracks interrupted requests that must
	// be sent again, and limiter bounds the number of concurrent requests.
	queue   serverQueue
	resends resends
	limiter limiter
	// probeTransport is used without an http.Client, so it follows no redirect and its errors quote no URL.
	probeTransport *http.Transport

	// probeMu is held during a probe, and guards the end time and the result of the last probe.
	probeMu  sync.Mutex
	probedAt time.Time
	probeErr error
}

func newApplication(cfg Config) (*application, error) {
	a := &application{dialer: newDialer(cfg)}
	allowAnyHost := cfg.AllowRemote || cfg.Socket != ""
	var err error
	if a.url, err = parseURL("--url", cfg.URL, allowAnyHost); err != nil {
		return nil, err
	}
	if readyURL := cfg.ReadyURL; readyURL != "" {
		if strings.HasPrefix(readyURL, "/") {
			readyURL = a.url.Scheme + "://" + a.url.Host + readyURL
		}
		if a.readyURL, err = parseURL("--ready-url", readyURL, allowAnyHost); err != nil {
			return nil, err
		}
	}
	a.probeTransport = &http.Transport{
		DialContext: a.dialer.dial, TLSHandshakeTimeout: probeTimeout, DisableCompression: true, DisableKeepAlives: true,
		MaxResponseHeaderBytes: maxResponseBytes,
	}
	a.client.dial, a.limiter.maxQueueWait = a.connect, min(cfg.Timeout, cfg.Consumer.DrainTimeout)/4
	a.hasSecretFiles = cfg.Secret != nil || slices.ContainsFunc(cfg.Headers, func(h Header) bool { return h.File != nil })
	a.credentials, err = watchCredentials(cfg)
	return a, err
}

// parseURL parses and checks the URL of a flag. It quotes nothing of the URL in its errors, because any part may be a
// secret.
func parseURL(flag, text string, allowAnyHost bool) (*url.URL, error) {
	u, err := url.Parse(text)
	switch {
	case strings.Contains(text, "@"):
		return nil, fmt.Errorf("%s contains credentials, which other users can see in the process list: "+
			"use --header-file or --secret-file instead, and write any other @ as %%40", flag)
	case err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" || !validPort(u.Port()) ||
		strings.Contains(u.RawQuery, " "):
		return nil, fmt.Errorf("%s is not an HTTP URL: write http://127.0.0.1:PORT/PATH", flag)
	case !allowAnyHost && u.Hostname() != "localhost" && !net.ParseIP(u.Hostname()).IsLoopback():
		return nil, fmt.Errorf("%s is not a loopback address, so messages would leave this machine: "+
			"use 127.0.0.1 or --unix-socket, or pass --allow-remote", flag)
	}
	return u, nil
}

func validPort(port string) bool {
	n, err := strconv.ParseUint(port, 10, 16)
	return port == "" || err == nil && n > 0
}

// String is the URL without its path and query, which may hold a secret.
func (a *application) String() string { return a.url.Scheme + "://" + a.url.Host }

// probeWithin returns the result of a probe that has ended within maxAge, and probes if there is none. Topics thus
// share their probes.
func (a *application) probeWithin(ctx context.Context, maxAge time.Duration) error {
	cutoff := time.Now().Add(-maxAge)
	a.probeMu.Lock()
	defer a.probeMu.Unlock()
	// With a maxAge of 0, reuse only a failure. A probe that succeeded while this call waited for the lock may have
	// begun before the caller's request failed.
	if !a.probedAt.After(cutoff) || maxAge == 0 && a.probeErr == nil {
		err := a.probe(ctx)
		if ctx.Err() != nil {
			return err
		}
		a.probedAt, a.probeErr = time.Now(), err
	}
	return a.probeErr
}

// probe returns nil if the application accepts a connection, and its readiness URL answers 2xx.
func (a *application) probe(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	if a.readyURL == nil || a.readyURL.Host != a.url.Host {
		conn, err := a.connect(ctx)
		if err != nil {
			return err
		}
		_ = conn.Close()
		if a.readyURL == nil {
			return nil
		}
	}
	request := http.Request{Method: http.MethodGet, URL: a.readyURL, Header: http.Header{"User-Agent": {userAgent}}}
	if a.readyURL.Scheme == a.url.Scheme && a.readyURL.Host == a.url.Host {
		request.Header = a.credentials().header
		request.Host = request.Header.Get("Host")
	}
	response, err := a.probeTransport.RoundTrip(request.WithContext(ctx))
	if err != nil {
		return err
	}
	defer response.Body.Close()
	_, _ = io.CopyN(io.Discard, response.Body, maxResponseBytes) // only the status matters
	if !isSuccess(response.StatusCode) {
		return errors.New("--ready-url answered " + statusText(response.StatusCode))
	}
	return nil
}

// connect opens a connection to the URL that gets the messages.
func (a *application) connect(ctx context.Context) (net.Conn, error) {
	host := a.url.Hostname()
	conn, err := a.dialer.dial(ctx, "tcp", net.JoinHostPort(host, cmp.Or(a.url.Port(), defaultPorts[a.url.Scheme])))
	if err != nil || a.url.Scheme != "https" {
		return conn, err
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	tlsConn := tls.Client(conn, &tls.Config{ServerName: host})
	if err := tlsConn.HandshakeContext(ctx); err != nil {
		_ = conn.Close()
		return nil, err
	}
	return tlsConn, nil
}

var defaultPorts = map[string]string{"http": "80", "https": "443"}
