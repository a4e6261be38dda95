// Package console implements the local HTTP proxy behind choir console. The proxy shows the
// coordinators' read-only web pages to a single browser. Create it with New, then call Listen and
// Serve.
package console

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/subtle"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"choir.example/cmd/choir/internal/client"
	"choir.example/internal/platform/sockets"
	"choir.example/internal/present/advice"
	"choir.example/internal/rpc/dialer"
	"choir.example/internal/usererr"
)

const (
	dialTimeout  = 3 * time.Second  // time limit for connecting to a coordinator, including TLS
	replyTimeout = 10 * time.Second // time limit for a whole request and its response

	maxPageBytes = 16 << 20 // maximum size of a page
)

// Proxy lets a single browser read a coordinator's pages. Its URL contains a single-use secret,
// which the browser exchanges for a session cookie that other sites and scripts cannot use. The
// proxy rejects requests that lack the cookie or have a different host name.
type Proxy struct {
	// Learned, if set before Serve, is called with each address that the proxy adds to its list.
	Learned func(address string)
	// Opened, if set before Serve, is called when a browser has used the URL.
	Opened func()

	federation *client.Federation
	transport  *http.Transport
	host       string // 127.0.0.1:port
	secret     string
	session    string
	reader     advice.Context // completes the commands on the pages

	mu sync.Mutex // guards the fields below
	// addresses lists the coordinators' addresses. The coordinator that responded most recently
	// comes first.
	addresses  []string
	secretUsed bool // true once a browser has used the secret
}

// New returns a proxy to the coordinators of a federation.
func New(f *client.Federation) *Proxy {
	config := f.TLS("http/1.1")
	// The user may paste a command in any directory.
	dir, err := filepath.Abs(f.Dir)
	if err != nil {
		dir = f.Dir
	}
	return &Proxy{
		reader:     advice.Context{Role: string(f.Role), Dir: dir},
		federation: f, secret: rand.Text(), session: rand.Text(), addresses: slices.Clone(f.Addresses),
		transport: &http.Transport{
			DialTLSContext: func(ctx context.Context, _, address string) (net.Conn, error) {
				ctx, cancel := context.WithTimeout(ctx, dialTimeout)
				defer cancel()
				conn, err := dialer.TLS(ctx, f.Transport, address, config)
				if err != nil {
					return nil, err
				}
				return conn, nil
			},
			IdleConnTimeout: time.Minute,
		},
	}
}

// Close closes the idle connections to coordinators.
func (p *Proxy) Close() { p.transport.CloseIdleConnections() }

// Check returns an error unless a coordinator responds and allows the current user to read its
// pages.
func (p *Proxy) Check(ctx context.Context) error {
	f := p.federation
	reply, err := p.fetch(ctx, "/style.css")
	if err != nil {
		return usererr.WithHint(err,
			"check that a coordinator is running, and check the addresses in "+f.Dir+"/context.yaml")
	}
	if reply.code != http.StatusOK {
		return fmt.Errorf("the coordinator denied access to %s %s: %s", f.Role, f.Name, reply.body)
	}
	return nil
}

// Listen listens on a free loopback port. Pass the listener to Serve.
func (p *Proxy) Listen() (net.Listener, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, fmt.Errorf("open the console: %w", err)
	}
	p.ServeAt(l.Addr().String())
	return sockets.Bound(l), nil
}

// ServeAt sets the host and port that requests must have in their Host header.
func (p *Proxy) ServeAt(host string) { p.host = host }

// URL returns the address to open in the browser. The address can be used only once.
func (p *Proxy) URL() string { return "http://" + p.host + "/open/" + p.secret }

// cookieName returns the name of the session cookie. The name contains the port, because browsers
// send cookies to all ports of a host.
func (p *Proxy) cookieName() string {
	_, port, _ := strings.Cut(p.host, ":")
	return "choir-console-" + port
}

// Serve handles requests on l until ctx is done.
func (p *Proxy) Serve(ctx context.Context, l net.Listener) error {
	var following sync.WaitGroup
	defer following.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	following.Go(func() { p.followCoordinators(ctx) })
	server := &http.Server{
		Handler: p, BaseContext: func(net.Listener) context.Context { return ctx },
		ReadHeaderTimeout: 10 * time.Second, ReadTimeout: 10 * time.Second, IdleTimeout: 2 * time.Minute,
		MaxHeaderBytes: 64 << 10,
	}
	served := make(chan error, 1)
	go func() { served <- server.Serve(l) }()
	select {
	case <-ctx.Done():
		_ = server.Close() // no graceful shutdown: browsers retry interrupted requests
		<-served
		return nil
	case err := <-served:
		return fmt.Errorf("serve the console: %w", err)
	}
}

// ServeHTTP authenticates the browser and forwards its request to a coordinator.
func (p *Proxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	h.Set("Content-Security-Policy", contentPolicy)
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "no-referrer")
	h.Set("Cache-Control", "no-store")
	switch secret, opening := strings.CutPrefix(r.URL.Path, "/open/"); {
	case r.Host != p.host:
		http.Error(w, "unexpected host name; open the address that choir console printed",
			http.StatusMisdirectedRequest)
	case r.Method != http.MethodGet && r.Method != http.MethodHead:
		h.Set("Allow", "GET, HEAD")
		http.Error(w, "the console is read-only", http.StatusMethodNotAllowed)
	case p.hasSession(r):
		if opening {
			http.Redirect(w, r, "/", http.StatusSeeOther)
			return
		}
		p.forward(w, r)
	case opening && r.Method == http.MethodGet && p.startSession(secret):
		if p.Opened != nil {
			p.Opened()
		}
		http.SetCookie(w, &http.Cookie{Name: p.cookieName(), Value: p.session, Path: "/", HttpOnly: true,
			SameSite: http.SameSiteStrictMode})
		h.Set("Content-Type", "text/html; charset=utf-8")
		// Redirect with a meta refresh. If the browser followed an HTTP redirect instead, its next
		// request would still count as cross-site, and it would not send the SameSite cookie.
		_, _ = io.WriteString(w,
			`<!doctype html><meta http-equiv="refresh" content="0;url=/"><title>choir</title><link rel="icon" href="/icon.svg"><a href="/">console</a>`)
	default:
		http.Error(w, "access denied: the console's address works only in the first browser that opens "+
			"it; run choir console again for a new address", http.StatusForbidden)
	}
}

// hasSession reports whether the request carries the session cookie.
func (p *Proxy) hasSession(r *http.Request) bool {
	cookie, err := r.Cookie(p.cookieName())
	return err == nil && equalSecrets(cookie.Value, p.session)
}

// startSession reports whether secret is correct and unused, and if so marks it as used.
func (p *Proxy) startSession(secret string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.secretUsed || !equalSecrets(secret, p.secret) {
		return false
	}
	p.secretUsed = true
	return true
}

func equalSecrets(a, b string) bool { return subtle.ConstantTimeCompare([]byte(a), []byte(b)) == 1 }

// contentPolicy is a Content-Security-Policy that allows only the pages' style sheet, icon and
// filter forms. The proxy sets the header itself, so that a malicious coordinator cannot run
// scripts in the browser.
const contentPolicy = "default-src 'none'; style-src 'self'; img-src 'self'; base-uri 'none'; " +
	"form-action 'self'; frame-ancestors 'none'"

// forward fetches a page from a coordinator and sends it to the browser. The coordinator receives
// only the path and query of the browser's request. The browser receives only the page, its status
// code, its content type and its refresh interval.
func (p *Proxy) forward(w http.ResponseWriter, r *http.Request) {
	page := r.URL.RequestURI()
	// The path is appended to the coordinator's address to form a URL. Without a leading "/", it
	// would become part of the host name.
	if !strings.HasPrefix(page, "/") {
		http.Error(w, "invalid page path", http.StatusBadRequest)
		return
	}
	tried := len(p.known())
	reply, err := p.fetch(r.Context(), page)
	if err != nil {
		// A coordinator may have joined since followCoordinators last asked.
		p.learnFromContext()
		if len(p.known()) > tried {
			reply, err = p.fetch(r.Context(), page)
		}
	}
	if err != nil {
		// Make the browser reload the page after 3 seconds, because the coordinators may just be
		// restarting.
		w.Header().Set("Refresh", "3")
		http.Error(w, err.Error(), http.StatusBadGateway)
		return
	}
	w.Header().Set("Content-Type", reply.header.Get("Content-Type"))
	if seconds, err := strconv.ParseUint(reply.header.Get("Refresh"), 10, 16); err == nil {
		// A Refresh header can also contain a URL. Forward only the number of seconds, so that a
		// coordinator cannot redirect the browser.
		w.Header().Set("Refresh", strconv.FormatUint(seconds, 10))
	}
	w.WriteHeader(reply.code)
	_, _ = w.Write(p.reader.Fill(reply.body)) // fails only if the browser has disconnected
}

// response is a coordinator's HTTP response, with its body fully read.
type response struct {
	code   int
	header http.Header
	body   []byte
}

// fetch requests a page from each coordinator in turn, and returns the first up-to-date response.
// It starts with the coordinator that most recently supplied such a response. If every response is
// marked as possibly stale, it returns the first of them.
func (p *Proxy) fetch(ctx context.Context, page string) (*response, error) {
	var failed []error
	var fallback *response
	for _, address := range p.known() {
		resp, err := p.fetchFrom(ctx, address, page)
		switch {
		case err != nil:
			failed = append(failed, fmt.Errorf("%s: %w", address, err))
		case resp.header.Get("Choir-Unconfirmed") != "":
			fallback = cmp.Or(fallback, resp)
		default:
			p.prefer(address)
			return resp, nil
		}
	}
	if fallback != nil {
		return fallback, nil
	}
	return nil, fmt.Errorf("no coordinator responded: %w", errors.Join(failed...))
}

// fetchFrom gets a page from one coordinator.
func (p *Proxy) fetchFrom(ctx context.Context, address, page string) (*response, error) {
	ctx, cancel := context.WithTimeout(ctx, replyTimeout)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+address+page, nil)
	if err != nil {
		return nil, err
	}
	reply, err := p.transport.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	defer reply.Body.Close()
	body, err := io.ReadAll(io.LimitReader(reply.Body, maxPageBytes+1))
	if err == nil && len(body) > maxPageBytes {
		err = fmt.Errorf("the page is larger than %d bytes", maxPageBytes)
	}
	return &response{reply.StatusCode, reply.Header, body}, err
}
