package rmqadmin

import (
	"bytes"
	"crypto/tls"
	"net/http"
	"slices"
	"sync"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/tlsconfig"
)

// transport is an HTTP transport that is replaced when its certificates change.
type transport struct {
	mu    sync.Mutex
	inUse *http.Transport
}

func (t *transport) current() *http.Transport {
	t.mu.Lock()
	defer t.mu.Unlock()
	old := t.inUse.TLSClientConfig
	if !tlsconfig.Reloads(old) {
		return t.inUse
	}
	isSame := func(a, b tls.Certificate) bool { return slices.EqualFunc(a.Certificate, b.Certificate, bytes.Equal) }
	cfg := tlsconfig.Current(old)
	if cfg.RootCAs != old.RootCAs || !slices.EqualFunc(cfg.Certificates, old.Certificates, isSame) {
		t.inUse.CloseIdleConnections()
		t.inUse = t.inUse.Clone()
		t.inUse.TLSClientConfig = cfg
	}
	return t.inUse
}
