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

	"choir.example/internal/reasons"
)

// openHealth opens the listener for health checks.
func openHealth(address string) (net.Listener, error) {
	l, err := net.Listen("tcp", address)
	if err != nil {
		return nil, fmt.Errorf("listen for health and metrics on %s (is the port in use?): %w", address,
			err)
	}
	return l, nil
}

// serveHealth answers on the listener until ctx ends.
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
		IdleTimeout: time.Minute}
	stop := context.AfterFunc(ctx, func() { _ = server.Close() })
	defer stop()
	if err := server.Serve(l); !errors.Is(err, http.ErrServerClosed) {
		c.deps.Log.Error("health and metrics are not served any more", "error", err)
	}
}

// ready returns why this coordinator cannot do its part now, or nil.
func (c *Coordinator) ready() error {
	s := c.replica.State()
	leader, _ := c.replica.Leader()
	staleErr := c.freshness.ready()
	switch _, voter := s.Coordinator(c.cfg.Name); {
	case leader == "":
		return c.freshness.withDiskError(errors.New(
			"no leader is known: a majority of the coordinators must be running and reach each other"))
	case s.Cluster == "":
		return errors.New("the log has not arrived yet")
	case !voter:
		return errors.New("this coordinator is not a voter")
	case !c.replica.HasVote(c.cfg.Name):
		return errors.New("this coordinator has no vote yet: it gets one when it has caught up")
	case staleErr != nil:
		return staleErr
	case c.deps.Now().After(c.certificates.Load().expires):
		return fmt.Errorf("the certificate ended at %s",
			c.certificates.Load().expires.UTC().Format(time.DateTime))
	}
	if err := c.blobs.CheckWritable(); err != nil {
		return fmt.Errorf("the disk of coordinator %s takes no models: %w", c.cfg.Name, err)
	}
	return c.blobKeeper.checkComplete()
}

// healthProblem says why this coordinator is not ready, or else what was wrong with its disk. It is
// empty if all is well.
func (c *Coordinator) healthProblem() *reasons.Reason {
	// The disk comes first: coordinators whose disks are full cannot elect a leader either.
	if err := cmp.Or(c.replica.LastWriteError(), c.blobs.CheckWritable()); err != nil {
		return reasons.New(reasons.NotReady,
			fmt.Sprintf("its disk takes no more: %v; make room in %s", err, c.cfg.Dir))
	}
	switch err := c.ready(); {
	case errors.Is(err, errNoLeader):
		return reasons.New(reasons.NoLeader, err)
	case err != nil:
		return reasons.New(reasons.NotReady, err)
	}
	return reasons.Plain(c.damageSummary())
}

// damageSummary says what was wrong with this coordinator's disk, or nothing.
func (c *Coordinator) damageSummary() string {
	blobs, log := c.blobDamage.summary(), c.logDamage.summary()
	if blobs != "" && log != "" {
		return blobs + "; " + log
	}
	return blobs + log
}

// loopbackOnly answers callers that use a loopback name. A web page elsewhere cannot make a browser
// read it.
func loopbackOnly(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		host, _, err := net.SplitHostPort(r.Host)
		if err != nil {
			host = r.Host
		}
		if ip := net.ParseIP(host); host != "localhost" && (ip == nil || !ip.IsLoopback()) {
			http.Error(w, "only loopback names are answered", http.StatusForbidden)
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
