package coordinator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus/promhttp"

	"choir.example/internal/platform/sockets"
	"choir.example/internal/reasons"
)

// openHealth opens the listener for health checks.
func openHealth(address string) (net.Listener, error) {
	l, err := net.Listen("tcp", address)
	if err != nil {
		return nil, fmt.Errorf("listen for health and metrics on %s (is the port in use?): %w", address,
			err)
	}
	return sockets.Bound(l), nil
}

// serveHealth serves /healthz, /readyz and /metrics on l until ctx is cancelled.
func (c *Coordinator) serveHealth(ctx context.Context, l net.Listener) {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /healthz",
		func(w http.ResponseWriter, _ *http.Request) { writeHealth(w, nil) })
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, _ *http.Request) {
		err := c.ready()
		writeHealth(w, err)
		if remark := c.damageSummary(); err == nil && remark != "" {
			_, _ = io.WriteString(w, remark+"\n")
		}
	})
	mux.Handle("GET /metrics", promhttp.HandlerFor(c.metrics.registry, promhttp.HandlerOpts{}))
	server := &http.Server{Handler: loopbackOnly(mux), ReadHeaderTimeout: 5 * time.Second,
		IdleTimeout: time.Minute, MaxHeaderBytes: 16 << 10}
	stop := context.AfterFunc(ctx, func() { _ = server.Close() })
	defer stop()
	if err := server.Serve(l); !errors.Is(err, http.ErrServerClosed) {
		c.deps.Log.Error("the health and metrics server has stopped", "error", err)
	}
}

// ready returns nil if this coordinator is ready to serve, and otherwise the reason why it is not.
func (c *Coordinator) ready() error {
	s := c.replica.State()
	leader, _ := c.replica.Leader()
	staleErr := c.freshness.ready()
	switch _, voter := s.Coordinator(c.cfg.Name); {
	case leader == "":
		return c.freshness.withDiskError(errors.New(
			"no leader is known: a majority of the coordinators must be running and able to reach " +
				"each other"))
	case s.Cluster == "":
		return errors.New("this coordinator has not received the Raft log yet")
	case !voter:
		return errors.New("this coordinator is not a voter")
	case !c.replica.HasVote(c.cfg.Name):
		return errors.New("this coordinator cannot vote until it has caught up with the Raft log")
	case staleErr != nil:
		return staleErr
	case c.deps.Now().After(c.certificates.Load().expires):
		return fmt.Errorf("this coordinator's certificate expired at %s",
			c.certificates.Load().expires.UTC().Format(time.DateTime))
	}
	if err := c.blobs.CheckWritable(); err != nil {
		return fmt.Errorf("coordinator %s cannot write models to its disk: %w", c.cfg.Name, err)
	}
	return c.blobKeeper.checkComplete()
}

// healthProblem returns the reason why this coordinator is not ready to serve. For a coordinator
// that is ready, it returns a summary of any disk damage found earlier. It returns nil if there is
// nothing to report.
func (c *Coordinator) healthProblem() *reasons.Reason {
	// Check for disk errors first. Full disks can prevent the election of a leader, so the
	// readiness check below would report the symptom instead of the cause.
	if err := cmp.Or(c.replica.LastWriteError(), c.blobs.CheckWritable()); err != nil {
		return reasons.New(reasons.NotReady,
			fmt.Sprintf("cannot write to disk: %v; free up space in %s", err, c.cfg.Dir))
	}
	switch err := c.ready(); {
	case errors.Is(err, errNoLeader):
		return reasons.New(reasons.NoLeader, err)
	case err != nil:
		return reasons.New(reasons.NotReady, err)
	}
	return reasons.Plain(c.damageSummary())
}

// damageSummary describes the damage found on this coordinator's disk. It returns "" if there was
// none.
func (c *Coordinator) damageSummary() string {
	blobs, log := c.blobDamage.summary(), c.logDamage.summary()
	if blobs != "" && log != "" {
		return blobs + "; " + log
	}
	return blobs + log
}

// loopbackOnly rejects requests whose Host header is not a loopback name. This prevents a remote
// web page from reading the endpoints through a browser (DNS rebinding).
func loopbackOnly(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		host, _, err := net.SplitHostPort(r.Host)
		if err != nil {
			host = r.Host
		}
		if ip := net.ParseIP(host); host != "localhost" && (ip == nil || !ip.IsLoopback()) {
			http.Error(w, "the Host header must be localhost or a loopback address", http.StatusForbidden)
			return
		}
		next.ServeHTTP(w, r)
	})
}

func writeHealth(w http.ResponseWriter, err error) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	if err != nil {
		w.WriteHeader(http.StatusServiceUnavailable)
		_, _ = io.WriteString(w, err.Error()+"\n")
		return
	}
	_, _ = io.WriteString(w, "ok\n")
}
