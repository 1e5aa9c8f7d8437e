package rabbit

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"sync"
	"sync/atomic"
)

// Proxy is the broker behind a proxy that records the requests to the management API.
type Proxy struct {
	Broker
	server *httptest.Server

	mu       sync.Mutex
	requests []Request

	responseBytes atomic.Int64
}

// OpenProxy starts a proxy on loopback.
func (b *Broker) OpenProxy() *Proxy {
	p := &Proxy{Broker: *b}
	target, _ := url.Parse(b.URL) // Open has parsed it
	forward := &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(target) }, Transport: b.client.Transport,
	}
	p.server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		r.Body = io.NopCloser(bytes.NewReader(body))
		p.mu.Lock()
		p.requests = append(p.requests, Request{r.Method, r.URL.RequestURI(), body})
		p.mu.Unlock()
		forward.ServeHTTP(countingWriter{w, &p.responseBytes}, r)
	}))
	p.URL = p.server.URL
	return p
}

// TakeRequests returns the requests since it was called last. A nil proxy has none.
func (p *Proxy) TakeRequests() []Request {
	if p == nil {
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	requests := p.requests
	p.requests = nil
	return requests
}

// TakeResponseBytes returns the size of the responses' bodies since it was called last.
func (p *Proxy) TakeResponseBytes() int64 { return p.responseBytes.Swap(0) }

type countingWriter struct {
	http.ResponseWriter
	count *atomic.Int64
}

func (w countingWriter) Write(p []byte) (int, error) {
	w.count.Add(int64(len(p)))
	return w.ResponseWriter.Write(p)
}

// Close stops the proxy.
func (p *Proxy) Close() { p.server.Close() }
