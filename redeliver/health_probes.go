package redeliver

import (
	"errors"
	"net/http"
	"path"
	"sync/atomic"

	"github.com/redeliver/terraform-provider-redeliver/internal/retrying"
)

// HealthProbes is a [HealthHandler] that can be served before its consumers and publishers are open, so that a liveness
// probe does not restart a service during [Config].WaitForBroker. The zero value is ready to use.
//
//	var probes redeliver.HealthProbes
//	go http.Serve(listener, &probes)
//	consumer, err := rabbitmq.Open(ctx, cfg)
//	...
//	probes.Set(consumer)
//
// Until Set is called, /livez returns 200, and /readyz, /retries and /pause return 503.
type HealthProbes struct {
	handler atomic.Pointer[http.Handler]
}

// Set makes the probes answer like HealthHandler(parts...). A later call replaces the parts. It may be called while
// requests are served.
func (p *HealthProbes) Set(parts ...HealthReporter) {
	p.handler.Store(new(HealthHandler(parts...)))
}

// ServeHTTP implements http.Handler.
func (p *HealthProbes) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch handler := p.handler.Load(); {
	case handler != nil:
		(*handler).ServeHTTP(w, r)
	case path.Base(r.URL.Path) == retrying.Path, path.Base(r.URL.Path) == retrying.PausePath:
		retrying.ServeUnavailable(w, errStarting)
	default:
		HealthHandler(starting{}).ServeHTTP(w, r)
	}
}

var errStarting = errors.New("the service is starting, or has not called HealthProbes.Set")

// starting stands for the parts that are not open yet.
type starting struct{}

func (starting) Health() Health {
	return Health{Status: HealthDown, Reasons: []string{errStarting.Error()}}
}
