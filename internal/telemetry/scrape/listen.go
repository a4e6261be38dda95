package scrape

import (
	"context"
	"crypto/subtle"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"strconv"
	"strings"
	"time"

	"choir.example/internal/config/setting"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
)

// Config is where a Prometheus server on another machine can read the metrics. With the zero value,
// nowhere.
type Config struct {
	Listen string // host:port
	// file of mode 0600 with the bearer token that a caller must send, of at least 16 characters
	TokenFile        string
	Certificate, Key string // PEM files for TLS; both or neither
}

// minTokenLength is the least length of a token in characters, so that nobody guesses it.
const minTokenLength = 16

// Check returns an error about the first field that is missing or wrong. The error names it as a
// setting in the section Metrics.
func (c Config) Check() error {
	switch {
	case c == Config{}:
		return nil
	case c.Listen == "":
		return setting.Errorf("Metrics.Listen", " is missing, want an address such as 0.0.0.0:9301")
	case c.TokenFile == "":
		return setting.Errorf("Metrics.TokenFile",
			" is missing: on %s others can ask, and must show a token; "+
				"without one, health serves the same numbers to this machine", c.Listen)
	case (c.Certificate == "") != (c.Key == ""):
		return setting.Errorf("Metrics.Certificate",
			" and key go together: give both, or neither for plain HTTP")
	}
	_, port, err := net.SplitHostPort(c.Listen)
	if _, bad := strconv.ParseUint(port, 10, 16); err != nil || bad != nil {
		return setting.Errorf("Metrics.Listen", " is %s, want host:port such as 0.0.0.0:9301", c.Listen)
	}
	return nil
}

// Server serves the metrics to a Prometheus server.
type Server struct {
	listener net.Listener
	http     *http.Server
}

// Listen opens the port. It reads the token and the key with private, which must refuse a file that
// others may read. For the zero Config it returns a nil Server.
func Listen(
	c Config, r *prometheus.Registry, private func(path string) ([]byte, error),
) (*Server, error) {
	if c == (Config{}) {
		return nil, nil
	}
	b, err := private(c.TokenFile)
	if err != nil {
		return nil, fmt.Errorf("token for metrics: %w", err)
	}
	token := strings.TrimSpace(string(b))
	if len(token) < minTokenLength {
		return nil, fmt.Errorf("token for metrics: %s holds %d characters, want at least %d",
			c.TokenFile, len(token), minTokenLength)
	}
	config, err := c.tls(private)
	if err != nil {
		return nil, fmt.Errorf("certificate and key for metrics: %w", err)
	}
	l, err := net.Listen("tcp", c.Listen)
	if err != nil {
		return nil, fmt.Errorf("listen for metrics on %s (is the port in use?): %w", c.Listen, err)
	}
	if config != nil {
		l = tls.NewListener(l, config)
	}
	return &Server{l, &http.Server{
		Handler: handler(r, token), ReadHeaderTimeout: 5 * time.Second, WriteTimeout: 30 * time.Second,
		IdleTimeout: 5 * time.Minute, MaxHeaderBytes: 16 << 10,
	}}, nil
}

func (c Config) tls(private func(path string) ([]byte, error)) (*tls.Config, error) {
	if c.Certificate == "" {
		return nil, nil
	}
	certificate, err := os.ReadFile(c.Certificate)
	if err != nil {
		return nil, err
	}
	key, err := private(c.Key)
	if err != nil {
		return nil, err
	}
	pair, err := tls.X509KeyPair(certificate, key)
	return &tls.Config{Certificates: []tls.Certificate{pair}, MinVersion: tls.VersionTLS12}, err
}

// handler serves /metrics to callers with the token, and refuses all others.
func handler(r *prometheus.Registry, token string) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", promhttp.HandlerFor(r, promhttp.HandlerOpts{MaxRequestsInFlight: 4}))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		shown, ok := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer ")
		if !ok || subtle.ConstantTimeCompare([]byte(shown), []byte(token)) != 1 {
			w.Header().Set("WWW-Authenticate", "Bearer")
			http.Error(w, "the bearer token is missing or wrong", http.StatusUnauthorized)
			return
		}
		mux.ServeHTTP(w, r)
	})
}

// Address returns the address on which the server listens.
func (s *Server) Address() string { return s.listener.Addr().String() }

// Serve answers requests until ctx ends, and then closes the port.
func (s *Server) Serve(ctx context.Context) error {
	stop := context.AfterFunc(ctx, func() { _ = s.http.Close() })
	defer stop()
	if err := s.http.Serve(s.listener); !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("serve metrics on %s: %w", s.Address(), err)
	}
	return nil
}

// Close closes the port. It does nothing on a nil Server.
func (s *Server) Close() error {
	if s == nil {
		return nil
	}
	if err := s.listener.Close(); !errors.Is(err, net.ErrClosed) {
		return err
	}
	return nil
}
