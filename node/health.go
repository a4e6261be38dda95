package node

import (
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"time"

	"choir.example/internal/platform/sockets"
	"choir.example/node/internal/identity"
	"choir.example/node/internal/inference"
	"choir.example/privacy/seal"

	"github.com/prometheus/client_golang/prometheus/promhttp"
)

// health is the HTTP server for health checks and metrics.
type health struct {
	listener net.Listener
	http     *http.Server
}

func (n *Node) newHealth(address string) (*health, error) {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, _ *http.Request) {
		if err := n.ready(); err != nil {
			inference.ReplyError(w, http.StatusServiceUnavailable, err)
			return
		}
		inference.Reply(w, http.StatusOK, struct {
			Ready bool `json:"ready"`
			// Damaged describes any file damage that does not prevent the node from being ready.
			Damaged string `json:"damaged,omitempty"`
		}{true, n.damage()})
	})
	mux.Handle("GET /metrics", promhttp.HandlerFor(n.metrics.registry, promhttp.HandlerOpts{}))
	return listenHealth(address, mux)
}

// listenHealth opens the health port, which serves /healthz and the routes in mux.
func listenHealth(address string, mux *http.ServeMux) (*health, error) {
	l, err := net.Listen("tcp", address)
	if err != nil {
		return nil, fmt.Errorf("listen for health and metrics on %s (is the port in use?): %w", address,
			err)
	}
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) {
		inference.Reply(w, http.StatusOK, map[string]bool{"ok": true})
	})
	h := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !inference.IsLoopbackHost(r.Host) {
			inference.ReplyError(w, http.StatusForbidden,
				fmt.Errorf("host %q is not allowed; use localhost or a loopback address", r.Host))
			return
		}
		mux.ServeHTTP(w, r)
	})
	server := &http.Server{Handler: h, ReadHeaderTimeout: 5 * time.Second, MaxHeaderBytes: 16 << 10}
	return &health{sockets.Bound(l), server}, nil
}

func (h *health) start(log *slog.Logger) (stop func()) {
	return inference.StartHTTP(log, "health and metrics server", h.http,
		func() error { return h.http.Serve(h.listener) })
}

// ready returns nil if the node is ready to work, and otherwise an error that explains why it is
// not.
func (n *Node) ready() error {
	if now := n.deps.Now(); now.After(n.client.Leaf().NotAfter) {
		return identity.ClockError(fmt.Errorf("the certificate expired at %s: %w",
			n.client.Leaf().NotAfter.UTC().Format(time.DateTime), seal.ErrExpired), now)
	}
	if err := n.tables.Ready(); err != nil {
		return err
	}
	if err := n.client.CheckReachable(); err != nil {
		return err
	}
	if why := n.releaseError(); why != nil {
		return fmt.Errorf("the node cannot install releases: %w", why)
	}
	return nil
}
