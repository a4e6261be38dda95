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
	"choir.example/internal/platform/sockets"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
)

// Config configures the endpoint from which a Prometheus server on another machine scrapes metrics.
// The zero value disables the endpoint.
type Config struct {
	Listen string // host:port
	// TokenFile is the file that holds the bearer token that callers must send. The file must have
	// mode 0600, and the token must have at least 16 characters.
	TokenFile        string
	Certificate, Key string // PEM files for TLS; set both or neither
}

// minTokenLength is the minimum length of the bearer token, in characters, so that it cannot be
// guessed.
const minTokenLength = 16

// Check returns an error for the first field that is missing or invalid. The error names the field
// by its path in the configuration, such as Metrics.Listen.
func (c Config) Check() error {
	switch {
	case c == Config{}:
		return nil
	case c.Listen == "":
		return setting.Errorf("Metrics.Listen", " is missing; expected an address such as 0.0.0.0:9301")
	case c.TokenFile == "":
		return setting.Errorf("Metrics.TokenFile",
			" is missing: a bearer token is required because other machines can reach %s; to read the "+
				"metrics locally without a token, use the health address instead", c.Listen)
	case (c.Certificate == "") != (c.Key == ""):
		return setting.Errorf("Metrics.Certificate",
			" and key must be set together; omit both for plain HTTP")
	}
	_, port, err := net.SplitHostPort(c.Listen)
	if _, bad := strconv.ParseUint(port, 10, 16); err != nil || bad != nil {
		return setting.Errorf("Metrics.Listen", " is %s; expected host:port, such as 0.0.0.0:9301",
			c.Listen)
	}
	return nil
}

// Server serves the metrics to a Prometheus server.
type Server struct {
	listener net.Listener
	http     *http.Server
}

// Listen opens the metrics port. It returns a nil Server for the zero Config. The last parameter is
// a function that reads the token file and the TLS key file. That function must reject a file that
// other users can read.
func Listen(
	c Config, r *prometheus.Registry, private func(path string) ([]byte, error),
) (*Server, error) {
	if c == (Config{}) {
		return nil, nil
	}
	b, err := private(c.TokenFile)
	if err != nil {
		return nil, fmt.Errorf("read the metrics token: %w", err)
	}
	token := strings.TrimSpace(string(b))
	if len(token) < minTokenLength {
		return nil, fmt.Errorf("the metrics token in %s has %d characters; expected at least %d",
			c.TokenFile, len(token), minTokenLength)
	}
	config, err := c.tls(private)
	if err != nil {
		return nil, fmt.Errorf("load the TLS certificate and key for metrics: %w", err)
	}
	l, err := net.Listen("tcp", c.Listen)
	if err != nil {
		return nil, fmt.Errorf("listen for metrics on %s (is the port in use?): %w", c.Listen, err)
	}
	l = sockets.Bound(l)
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

// handler serves /metrics to callers that send the bearer token, and rejects all other requests.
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

// Serve handles requests until ctx is done, and then closes the port.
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
