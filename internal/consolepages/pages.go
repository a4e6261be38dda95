// Package consolepages implements the console: read-only web pages that show the status of a
// federation. It renders the replicated state and one coordinator's view of its peers, and does not
// use Raft or gRPC itself. The coordinator serves the handler that New returns, and authorises each
// request before calling it.
//
//	handler := consolepages.New("c1", source, log)
//
// The pages are plain HTML with one style sheet. They contain no scripts and load nothing from
// other sites, and the Content-Security-Policy forbids both. They show no secrets, model weights or
// data rows, because the state contains none.
package consolepages

import (
	"bytes"
	"context"
	"embed"
	"errors"
	"fmt"
	"html/template"
	"log/slog"
	"net/http"
	"strings"

	"choir.example/internal/present/advice"
	"choir.example/internal/present/format"
	"choir.example/internal/present/names"
	"choir.example/internal/present/theme"
	"choir.example/internal/reasons"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// Source provides the data for the pages. It must be safe for concurrent use.
type Source interface {
	// State returns the replicated state. It may wait briefly for the leader to confirm that the
	// state is up to date. Without that confirmation, it still returns the state, and staleErr
	// explains why it may be out of date.
	State(ctx context.Context) (s *state.State, staleErr error)
	// Cluster returns this coordinator's view of all coordinators.
	Cluster(ctx context.Context) (Cluster, error)
	// Present returns the nodes that have recently contacted any coordinator. It may take about a
	// second, because it queries the other coordinators.
	Present(ctx context.Context) map[string]bool
}

// Waiting is an optional interface of a Source. Its method returns what a job is waiting for, or ""
// if the job is not waiting. The second result lists the online nodes that the job does not invite,
// and maps each name to the reason.
type Waiting interface {
	Waiting(ctx context.Context, job string) (why *reasons.Reason, leftOut map[string]*reasons.Reason)
}

// schemaFitSource is an optional interface of a Source. Fit returns notes on how the nodes' data
// deviates from a job's schema and statistics.
type schemaFitSource interface {
	Fit(ctx context.Context, s *state.State, j *state.Job) []advice.Text
}

// Canaries is an optional interface of a Source. Its Canary method returns serving statistics, such
// as latency and accuracy, for a canary release and for the previous release.
type Canaries interface {
	Canary(ctx context.Context, model string, version uint64) (*choirv1.Canary, error)
}

// fleetSource is an optional interface of a Source. Nodes returns the status of all nodes in a
// state, sorted by name.
type fleetSource interface {
	Nodes(ctx context.Context, s *state.State) []*choirv1.NodeStatus
}

// Cluster is one coordinator's view of all coordinators.
type Cluster struct {
	Leader   string // name of the leader; empty if there is none
	Term     uint64
	Replicas map[string]Replica // keyed by coordinator name
}

// Replica is the status of one coordinator, as seen by the coordinator that serves the page.
type Replica struct {
	State   string  // "alive", "joining" or "unreachable"
	Load    float64 // number of node updates that the coordinator is processing
	Applied uint64  // Raft index of the last applied command; 0 if unknown
}

//go:embed files
var files embed.FS

// contentSecurityPolicy allows only the console's own style sheet, icon and forms.
const contentSecurityPolicy = "default-src 'none'; style-src 'self'; img-src 'self'; base-uri 'none'; form-action 'self'; frame-ancestors 'none'"

// errNotFound makes the handler render the "Not found" page.
var errNotFound = errors.New("not found")

// view is a page's content: the name of its template, its tab in the menu, its title, and the data
// for the template.
type view struct {
	page, tab, title string
	body             any
}

// layoutData is the data for the layout around a page's content.
type layoutData struct {
	Cluster, Self string
	Tab, Title    string
	// Staleness explains why the page may be out of date. It is empty if the state is current.
	Staleness  string
	Overview   bool // Overview is true if the Source provides the data for the overview page.
	Follow     bool
	FollowLink string // URL of the same page with auto-refresh toggled
	Body       any
}

// console serves the pages.
type console struct {
	self   string
	source Source
	log    *slog.Logger
	pages  map[string]*template.Template
	style  []byte
	icon   []byte

	indexer logIndexer
}

// New returns the console's HTTP handler. `self` is the name of the coordinator that serves the
// console.
func New(self string, source Source, log *slog.Logger) http.Handler {
	c := &console{self: self, source: source, log: log, pages: map[string]*template.Template{},
		icon: file("icon.svg")}
	c.style = []byte(theme.Style())
	layout := template.Must(theme.New("layout.html").Funcs(templateFuncs).ParseFS(files,
		"files/layout.html"))
	for _, page := range []string{"overview", "cluster", "nodes", "node", "jobs", "job", "releases",
		"release", "records", "record", "officer", "periods", "model", "run", "missing"} {
		c.pages[page] = template.Must(template.Must(layout.Clone()).ParseFS(files, "files/"+page+".html"))
	}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /style.css", c.static("text/css; charset=utf-8", c.style))
	mux.HandleFunc("GET /icon.svg", c.static("image/svg+xml", c.icon))
	mux.HandleFunc("GET /{$}", c.page(c.home))
	mux.HandleFunc("GET /models/{model}", c.page(c.model))
	mux.HandleFunc("GET /cluster", c.page(c.cluster))
	mux.HandleFunc("GET /nodes", c.page(c.nodes))
	mux.HandleFunc("GET /nodes/{node}", c.page(c.node))
	mux.HandleFunc("GET /jobs", c.page(c.jobs))
	mux.HandleFunc("GET /jobs/{job}", c.page(c.job))
	mux.HandleFunc("GET /jobs/{job}/runs/{run}", c.page(c.run))
	mux.HandleFunc("GET /releases", c.page(c.releases))
	mux.HandleFunc("GET /releases/{model}/{version}", c.page(c.release))
	mux.HandleFunc("GET /officer", c.page(c.officer))
	mux.HandleFunc("GET /officer/{node}", c.page(periods))
	mux.HandleFunc("GET /records", c.page(c.records))
	mux.HandleFunc("GET /records/{index}", c.page(record))
	mux.HandleFunc("GET /",
		c.page(func(*http.Request, *state.State) (view, error) { return view{}, errNotFound }))
	return securityHeaders(mux)
}

// securityHeaders sets the security headers on every response. It need not check the HTTP method,
// because the routes in New allow only GET and HEAD.
func securityHeaders(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("Content-Security-Policy", contentSecurityPolicy)
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("X-Frame-Options", "DENY")
		h.Set("Referrer-Policy", "no-referrer")
		h.Set("Cross-Origin-Resource-Policy", "same-origin")
		h.Set("Cache-Control", "no-store")
		next.ServeHTTP(w, r)
	})
}

// file reads an embedded file.
func file(name string) []byte {
	b, err := files.ReadFile("files/" + name)
	if err != nil {
		panic(err) // the files are compiled in, so only a wrong name can fail
	}
	return b
}

func (c *console) static(kind string, body []byte) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", kind)
		// The error is ignored because writing fails only if the client has disconnected.
		_, _ = w.Write(body)
	}
}

// Unconfirmed is the HTTP response header that marks a page as possibly out of date, because no
// leader confirmed its state. The client can then try another coordinator.
const Unconfirmed = "Choir-Unconfirmed"

// page returns a handler that calls the given function to build a view, and renders that view. If
// the request has the "follow" parameter, the page reloads itself every few seconds.
func (c *console) page(make func(r *http.Request, s *state.State) (view, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		s, staleErr := c.source.State(r.Context())
		code := http.StatusOK
		v, err := make(r, s)
		if errors.Is(err, errNotFound) {
			code, v, err = http.StatusNotFound, view{page: "missing", title: "Not found", body: r.URL.Path},
				nil
		}
		if err != nil {
			c.fail(w, r, err)
			return
		}
		f := layoutData{Cluster: s.Cluster, Self: c.self, Tab: v.tab, Title: v.title, Body: v.body}
		_, f.Overview = c.source.(overviewSource)
		if staleErr != nil {
			f.Staleness = staleErr.Error()
			w.Header().Set(Unconfirmed, "1")
		}
		f.setRefresh(r, w.Header())
		var b bytes.Buffer
		if err := c.pages[v.page].Execute(&b, f); err != nil {
			c.fail(w, r, err)
			return
		}
		w.Header().Set("Content-Type", "text/html; charset=utf-8")
		w.WriteHeader(code)
		// The error is ignored because writing fails only if the client has disconnected.
		_, _ = w.Write(names.ShowHTML(format.ShowBidi(b.Bytes())))
	}
}

// refreshSeconds is the reload interval of a page with auto-refresh.
const refreshSeconds = 5

// setRefresh sets the Refresh header if the request enables auto-refresh, and builds the link that
// toggles auto-refresh.
func (f *layoutData) setRefresh(r *http.Request, h http.Header) {
	q := r.URL.Query()
	f.Follow = q.Has("follow")
	if f.Follow {
		h.Set("Refresh", fmt.Sprint(refreshSeconds))
		q.Del("follow")
	} else {
		q.Set("follow", "1")
	}
	f.FollowLink = strings.TrimSuffix(r.URL.EscapedPath()+"?"+q.Encode(), "?")
}

// fail logs why a page could not be rendered and responds with an error page.
func (c *console) fail(w http.ResponseWriter, r *http.Request, err error) {
	if r.Context().Err() == nil {
		c.log.Error("cannot render console page", "path", r.URL.Path, "error", err)
	}
	http.Error(w, "this page could not be rendered; see the coordinator's log for details",
		http.StatusInternalServerError)
}
