package dialer

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"choir.example/internal/rpc/wsconn"
	"choir.example/internal/testutil/tier"
	"choir.example/privacy/seal"
)

const echoProto = "choir-echo"

// echoServer is a coordinator that returns what it receives.
type echoServer struct {
	address string
	client  *tls.Config
	names   chan string // the host name of each handshake
}

func startEcho(t *testing.T, behindProxy bool) *echoServer {
	t.Helper()
	root, errRoot := seal.NewRoot("shop", time.Now(), rand.Reader)
	key, errKey := seal.NewKey(rand.Reader)
	l, errListen := net.Listen("tcp", "127.0.0.1:0")
	if err := errors.Join(errRoot, errKey, errListen); err != nil {
		t.Fatal(err)
	}
	chain, err := root.Certify(seal.RoleCoordinator, "c1", key.Public().(ed25519.PublicKey),
		time.Now(), time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	config := seal.ServerTLS(&seal.Credential{Chain: chain, Key: key},
		seal.LineageFrom(root.Certificate()), time.Now, []string{echoProto, "http/1.1"}, nil)
	s := &echoServer{address: l.Addr().String(), names: make(chan string, 10),
		client: seal.ClientTLS(nil, root.Certificate(), time.Now, echoProto, nil)}
	config.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		s.names <- hello.ServerName
		return nil, nil
	}
	echo := func(conn net.Conn) {
		defer conn.Close()
		if behindProxy {
			inner, err := wsconn.Accept(conn)
			if err != nil {
				return
			}
			conn = inner
		}
		secure := tls.Server(conn, config)
		_, _ = io.Copy(secure, secure)
	}
	var wg sync.WaitGroup
	t.Cleanup(func() { _ = l.Close(); wg.Wait() })
	wg.Go(func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			wg.Go(func() { echo(conn) })
		}
	})
	return s
}

func (s *echoServer) forwarder() http.Handler {
	return &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		r.Out.URL.Scheme = "http"
		r.Out.URL.Host = s.address
	}}
}

// routeTo returns a route for a public address, whose connections all lead to a local listener.
func routeTo(public, local string) route {
	return route{address: public, transport: func(ctx context.Context, _ string) (net.Conn, error) {
		return Direct(ctx, local)
	}}
}

// throughProxy returns a route through a trusted proxy that ends TLS.
func throughProxy(t *testing.T, public string, config *tls.Config, h http.Handler) route {
	proxy := httptest.NewUnstartedServer(h)
	proxy.TLS = config
	proxy.Config.ErrorLog = log.New(io.Discard, "", 0)
	proxy.StartTLS()
	t.Cleanup(proxy.Close)
	r := routeTo(public, proxy.Listener.Addr().String())
	r.proxyRoots = x509.NewCertPool()
	r.proxyRoots.AddCert(proxy.Certificate())
	return r
}

// checkEcho connects, lets a read time out, and then sends a megabyte there and back.
func (s *echoServer) checkEcho(t *testing.T, r route, wantName string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), tier.Timeout)
	conn, err := r.connect(ctx, s.client)
	cancel() // The connection outlives its context.
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if name := <-s.names; name != wantName {
		t.Errorf("the coordinator got the host name %q, want %q", name, wantName)
	}
	_ = conn.SetReadDeadline(time.Now())
	if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("a read after the deadline: %v", err)
	}
	_ = conn.SetDeadline(time.Now().Add(tier.Timeout))
	sent := bytes.Repeat([]byte("0123456"), 150_000)
	var writing sync.WaitGroup
	defer writing.Wait()
	writing.Go(func() { _, _ = conn.Write(sent) })
	got := make([]byte, len(sent))
	if _, err := io.ReadFull(conn, got); err != nil || !bytes.Equal(got, sent) {
		t.Errorf("the echo differs: %v", err)
	}
}

func TestHostNameIsSent(t *testing.T) {
	s := startEcho(t, false)
	s.checkEcho(t, routeTo("c1.example:443", s.address), "c1.example")
	s.checkEcho(t, routeTo("[::1]:443", s.address), "")
}

func TestCoordinatorIsNotMistakenForAProxy(t *testing.T) {
	s := startEcho(t, false)
	s.client.NextProtos = []string{"unknown"}
	_, err := TLS(t.Context(), Direct, s.address, s.client)
	if err == nil || IsBlocked(err) || !strings.Contains(err.Error(), "no application protocol") {
		t.Errorf("got %v, want the coordinator's alert", err)
	}
}

func TestThroughAProxyThatEndsTLS(t *testing.T) {
	for name, config := range map[string]*tls.Config{
		"shows its certificate": {NextProtos: []string{echoProto, "http/1.1"}},
		"lacks the protocol":    {NextProtos: []string{"h2", "http/1.1"}},
		"lacks TLS 1.3":         {MaxVersion: tls.VersionTLS12},
	} {
		t.Run(name, func(t *testing.T) {
			s := startEcho(t, true)
			s.checkEcho(t, throughProxy(t, "example.com:443", config, s.forwarder()), "example.com")
			s.checkEcho(t, throughProxy(t, "[::1]:8443", config, s.forwarder()), "")
		})
	}
}

// A trusted proxy cannot stand in for the coordinator, or lead to another federation.
func TestProxyGrantsNothing(t *testing.T) {
	ours := startEcho(t, true)
	theirs := startEcho(t, true)
	r := throughProxy(t, "example.com:443", nil, theirs.forwarder())
	if _, err := r.connect(t.Context(), ours.client); !errors.Is(err, seal.ErrForeign) {
		t.Errorf("got %v, want a foreign certificate", err)
	}
}

func TestErrorsNameTheCause(t *testing.T) {
	s := startEcho(t, true)
	answering := func(code int) route {
		return throughProxy(t, "example.com:443", nil, http.HandlerFunc(
			func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, "/login", code) }))
	}
	untrusted := throughProxy(t, "example.com:443", nil, s.forwarder())
	untrusted.proxyRoots = x509.NewCertPool()
	stripping := throughProxy(t, "example.com:443", nil, http.HandlerFunc(
		func(w http.ResponseWriter, r *http.Request) {
			r.Header.Del("Upgrade")
			s.forwarder().ServeHTTP(w, r)
		}))
	for _, c := range []struct {
		route   route
		want    string
		blocked bool
	}{
		{untrusted, "untrusted certificate (x509: certificate signed by unknown authority", true},
		{throughProxy(t, "c1.example:443", nil, s.forwarder()), "not c1.example", true},
		{stripping, "the proxy refuses WebSockets (426 Upgrade Required)", true},
		{answering(http.StatusForbidden), "the proxy refuses WebSockets (403 Forbidden)", true},
		{answering(http.StatusFound), "the proxy refuses WebSockets (302 Found)", true},
		{answering(http.StatusBadGateway), "the proxy cannot reach the coordinator (502", false},
	} {
		_, err := c.route.connect(t.Context(), s.client)
		if err == nil || !strings.Contains(err.Error(), c.want) || IsBlocked(err) != c.blocked {
			t.Errorf("got %v, want %q and blocked = %v", err, c.want, c.blocked)
		}
	}
}
