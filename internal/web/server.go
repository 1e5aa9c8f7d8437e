package web

import (
	"context"
	"crypto/rand"
	"embed"
	"encoding/json"
	"errors"
	"io/fs"
	"net"
	"net/http"
	"net/url"
	"path"
	"sync"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops/actionlog"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

//go:embed assets
var assets embed.FS

// Source gives access to the brokers.
type Source interface {
	Open(ctx context.Context, m topology.Manifest) (ops.Topic, error)
	Statuses(ctx context.Context, manifests []topology.Manifest) ([]ops.Status, error)
	Check(ctx context.Context, manifests []topology.Manifest) []ops.Check
}

// Topics holds the topics that the page lists.
type Topics struct {
	Shown []topology.Manifest
	Notes []string
	// Places has all discovered topics, shown or not, by location such as a vhost or region. A replay of a queue that
	// several topics share looks up each message's topic here.
	Places map[ops.Place]ops.Discovered
}

// Config says what the page shows and what it may do.
type Config struct {
	Source Source
	// Topics lists the topics. It is called again every minute while a tab is visible.
	Topics func(context.Context) (Topics, error)
	// Interval is the shortest pause between two polls of the broker.
	Interval time.Duration
	// AllowWrites enables every action that changes messages or pauses a topic. AcceptLoss has the same meaning as in
	// [ops.PeekOptions].
	AllowWrites, AcceptLoss bool
	// Replicas are asked about waiting retries. A request cannot name others, and no response has their token.
	Replicas ops.Replicas
	// Hostname is a name to answer to, besides localhost and loopback addresses. Remote adds all other IP addresses.
	Hostname string
	Remote   bool
	// PublicURL, if set, is the page's address at a reverse proxy: see [ParsePublicURL].
	PublicURL *url.URL
	// Token returns the access token that API requests must carry. It defaults to a random token.
	Token func() string
	// A request with ProxySecret, if set, in [SecretHeader] needs no token, and has its user's name in UserHeader.
	UserHeader  string
	ProxySecret func() string
	// Actions, if set, records the actions that change messages.
	Actions *actionlog.Log
	// CommandFlags are quoted for a shell, and follow each command line that the page advises. They have no secret.
	CommandFlags []string
	// Log receives one line for each finished replay, export, purge, pause and resume.
	Log func(line string)
}

// Server serves the page and its API.
type Server struct {
	http.Handler
	cfg   Config
	token func() string

	ctx  context.Context // the context of polls and jobs, which outlive their requests
	stop context.CancelCauseFunc

	poller poller
	jobs   jobs
}

// New returns a server. It sends no request to the broker until a page asks. Call Close when done.
func New(ctx context.Context, cfg Config) *Server {
	s := &Server{cfg: cfg, token: cfg.Token, poller: poller{cfg: cfg}, jobs: jobs{maxBytes: maxKeptBytes}}
	s.poller.jobs = &s.jobs
	if s.token == nil {
		s.token = sync.OnceValue(rand.Text)
	}
	s.ctx, s.stop = context.WithCancelCause(ctx)

	api := http.NewServeMux()
	api.Handle("GET /api/overview", endpoint(s.overview))
	api.Handle("GET /api/topics/{id}", endpoint(s.topic))
	api.Handle("POST /api/topics/{id}/pause", endpoint(s.pause))
	api.Handle("POST /api/topics/{id}/resume", endpoint(s.resume))
	api.Handle("GET /api/actions", endpoint(s.recentActions))
	api.Handle("POST /api/jobs", endpoint(s.startJob))
	api.Handle("GET /api/jobs/{id}", endpoint(s.showJob))
	api.Handle("POST /api/jobs/{id}/cancel", endpoint(s.cancelJob))
	api.Handle("POST /api/jobs/{id}/confirm", endpoint(s.confirm))
	api.HandleFunc("GET /api/jobs/{id}/file", s.download)
	api.Handle("POST /api/jobs/{id}/saved", endpoint(s.markSaved))
	api.Handle("POST /api/jobs/{id}/purge", endpoint(s.purgeExported))

	s.routeInstances(api)

	mux := http.NewServeMux()
	mux.Handle("/api/", s.authorize(api))
	mux.HandleFunc("/", serveAsset)
	s.Handler = s.guard(s.underPrefix(mux))
	return s
}

// URL is the link that opens the page. The token is in the fragment, which a browser sends to no server.
func (s *Server) URL(address string) string {
	link := "http://" + address + "/"
	if s.cfg.PublicURL != nil {
		link = s.cfg.PublicURL.String() + "/"
	}
	if s.cfg.ProxySecret != nil {
		return link
	}
	return link + "#token=" + s.token()
}

// Serve answers requests until the context of New ends.
func (s *Server) Serve(listener net.Listener) error {
	server := &http.Server{Handler: s, ReadHeaderTimeout: time.Minute, IdleTimeout: 2 * time.Minute}
	defer context.AfterFunc(s.ctx, func() { _ = server.Close() })()
	if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

// Close cancels the jobs, waits until they have acked or requeued their messages, and deletes exported files.
func (s *Server) Close() {
	s.stop(errCancelled)
	s.jobs.close()
}

// contentTypes does not come from package mime, which on Windows may report text/plain for JavaScript.
var contentTypes = map[string]string{".html": "text/html", ".css": "text/css", ".js": "text/javascript", ".svg": "image/svg+xml"}

func serveAsset(w http.ResponseWriter, r *http.Request) {
	name := r.URL.Path
	if name == "/" {
		name = "/index.html"
	}
	content, err := fs.ReadFile(assets, "assets"+name)
	if err != nil {
		http.NotFound(w, r)
		return
	}
	w.Header().Set("Content-Type", contentTypes[path.Ext(name)]+"; charset=utf-8")
	_, _ = w.Write(content) // fails only if the browser has gone
}

// apiError is an error response.
type apiError struct {
	status  int
	Message string `json:"error"`
}

func (r *apiError) write(w http.ResponseWriter) { writeJSON(w, r.status, r) }

// endpoint serves the result of a function as JSON.
func endpoint[T any](handle func(*http.Request) (T, *apiError)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		value, apiErr := handle(r)
		if apiErr != nil {
			apiErr.write(w)
			return
		}
		writeJSON(w, http.StatusOK, value)
	}
}

func writeJSON[T any](w http.ResponseWriter, status int, value T) {
	text, err := json.Marshal(value)
	if err != nil {
		(&apiError{http.StatusInternalServerError, "cannot encode the response: " + err.Error()}).write(w)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_, _ = w.Write(text) // fails only if the browser has gone
}
