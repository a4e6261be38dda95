package dialer

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"choir.example/internal/testutil/tier"
)

// proxy is a small HTTP proxy with its own table of hosts.
type proxy struct {
	t     *testing.T
	hosts map[string]string // maps a requested address to the real one
	login string            // the required value of Proxy-Authorization
	asked atomic.Int64
}

func (p *proxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	p.asked.Add(1)
	to, ok := p.hosts[r.Host]
	switch {
	case r.Method != http.MethodConnect:
		w.WriteHeader(http.StatusMethodNotAllowed)
		return
	case r.Header.Get("Proxy-Authorization") != p.login:
		w.WriteHeader(http.StatusProxyAuthRequired)
		return
	case !ok:
		w.WriteHeader(http.StatusForbidden)
		return
	case to == "": // never responds
		<-r.Context().Done()
		return
	}
	out, err := net.Dial("tcp", to)
	if err != nil {
		p.t.Error(err)
		return
	}
	defer out.Close()
	in, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		p.t.Error(err)
		return
	}
	defer in.Close()
	if _, err := io.WriteString(in, "HTTP/1.1 200 Connection established\r\n\r\n"); err != nil {
		p.t.Error(err)
	}
	var both sync.WaitGroup
	both.Go(func() { _, _ = io.Copy(out, in); _ = out.Close() })
	_, _ = io.Copy(in, out)
	_ = in.Close()
	both.Wait()
}

// echo starts a server that sends back what it gets.
func echo(t *testing.T) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var wg sync.WaitGroup
	wg.Go(func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			wg.Go(func() { defer conn.Close(); _, _ = io.Copy(conn, conn) })
		}
	})
	t.Cleanup(func() { _ = l.Close(); wg.Wait() })
	return l.Addr().String()
}

// setenv sets the proxy environment variables, and clears any that this machine already has.
func setenv(t *testing.T, https, no string) {
	for _, key := range []string{"https_proxy", "no_proxy", "HTTP_PROXY", "http_proxy"} {
		t.Setenv(key, "")
	}
	t.Setenv("HTTPS_PROXY", https)
	t.Setenv("NO_PROXY", no)
}

func TestDial(t *testing.T) {
	server := echo(t)
	_, port, _ := net.SplitHostPort(server)
	const far, slow = "c1.example:7101", "slow.example:7101"
	p := &proxy{t: t, hosts: map[string]string{far: server, slow: ""}, login: "Basic YWRhOnNlc2FtZQ=="}
	s := httptest.NewServer(p)
	defer s.Close()
	at := strings.TrimPrefix(s.URL, "http://")
	for _, c := range []struct {
		name, https, no, to string
		asked               int64
		err                 string
	}{
		{"through the proxy", "http://ada:sesame@" + at, "", far, 1, ""},
		{"without a scheme", "ada:sesame@" + at, "", far, 1, ""},
		{"loopback", "http://ada:sesame@" + at, "", server, 0, ""},
		{"excepted", "http://ada:sesame@" + at, ".example,0.0.0.0", "0.0.0.0:" + port, 0, ""},
		{"no proxy", "", "", server, 0, ""},
		{"without a password", "http://" + at, "", far, 1, "HTTPS_PROXY=http://USER:PASSWORD@HOST:PORT"},
		{"a port that is not allowed", "http://ada:sesame@" + at, "", "c1.example:7", 1,
			`"403 Forbidden"; check that it allows CONNECT`},
		{"another kind", "socks5://" + at, "", far, 0, "the scheme socks5"},
		{"silence", "http://ada:sesame@" + at, "", slow, 1, context.DeadlineExceeded.Error()},
	} {
		t.Run(c.name, func(t *testing.T) {
			setenv(t, c.https, c.no)
			p.asked.Store(0)
			patience := tier.Timeout
			if c.to == slow {
				patience = 100 * time.Millisecond
			}
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			defer cancel()
			conn, err := TCP(ctx, c.to)
			// On a busy machine, the short deadline may pass before the proxy is contacted.
			if asked := p.asked.Load(); asked != c.asked && (c.to != slow || tier.Limits.Enabled()) {
				t.Errorf("the proxy was asked %d times", asked)
			}
			if c.err != "" {
				if err == nil || !strings.Contains(err.Error(), c.err) ||
					strings.Contains(err.Error(), "sesame") {
					t.Fatalf("%v, want %q", err, c.err)
				}
				return
			}
			if err != nil {
				t.Fatal(err)
			}
			cancel() // the context is only for dialling
			got := make([]byte, 5)
			_, writeErr := io.WriteString(conn, "hello")
			_, readErr := io.ReadFull(conn, got)
			if err := errors.Join(writeErr, readErr, conn.Close()); err != nil || string(got) != "hello" {
				t.Errorf("%q came back, %v", got, err)
			}
		})
	}
}
