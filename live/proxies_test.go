//go:build linux

package live_test

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"net/http/httputil"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"choir.example/internal/testutil/tier"
)

// A node enrols, and commands and the console work, through a proxy that ends TLS. If the proxy is
// not trusted or refuses WebSockets, the errors say so.
func TestProxyThatEndsTLS(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	s := newProxySite(t)
	var refusing atomic.Bool
	forward := &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		r.Out.URL.Scheme = "http"
		r.Out.URL.Host = s.listens["c1"]
	}}
	s.serveAsProxy(func(w http.ResponseWriter, r *http.Request) {
		if refusing.Load() {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		forward.ServeHTTP(w, r)
	})
	s.bootstrap()
	s.enrol("n1")
	s.prints("cluster nodes", "n1")
	if err := s.openConsole()(); err != nil {
		t.Error(err)
	}

	s.choir("token", "create", "--out", "n2.token")
	bothFail := func(text string) {
		s.refuses(text, "cluster", "status")
		s.refuses(text, "node", "--join-file", "n2.token", "--config", "n2.yaml")
	}
	refusing.Store(true)
	bothFail("the proxy refuses WebSockets (403 Forbidden)")
	s.binary = choir
	bothFail("answers with an untrusted certificate")
}

func (s *proxySite) serveAsProxy(handler http.HandlerFunc) {
	cert, errCert := tls.LoadX509KeyPair(s.path("proxy.pem"), s.path("proxy.pem"))
	l, errListen := net.Listen("tcp", s.front)
	if err := errors.Join(errCert, errListen); err != nil {
		s.t.Fatal(err)
	}
	proxy := &httptest.Server{Listener: l, EnableHTTP2: true,
		TLS:    &tls.Config{Certificates: []tls.Certificate{cert}},
		Config: &http.Server{Handler: handler, ErrorLog: log.New(io.Discard, "", 0)}}
	proxy.StartTLS()
	s.t.Cleanup(proxy.Close)
}

// openConsole starts the console, and returns a function that loads its first page.
func (s *site) openConsole(flags ...string) (load func() error) {
	p := s.start("web", append([]string{"console", "--no-browser"}, flags...)...)
	var url []string
	eventually(s.t, tier.Timeout, "the console prints its URL", func() error {
		url = regexp.MustCompile(`(http://\S+)/open/\S+`).FindStringSubmatch(p.log.String())
		if url == nil {
			return errors.New(p.log.String())
		}
		return nil
	})
	jar, _ := cookiejar.New(nil) // It never fails.
	browser := &http.Client{Jar: jar, Timeout: tier.Timeout}
	fetch := func(url string) error {
		reply, err := browser.Get(url)
		if err != nil {
			return err
		}
		defer reply.Body.Close()
		body, _ := io.ReadAll(reply.Body)
		if reply.StatusCode != http.StatusOK {
			return fmt.Errorf("%s: %s", reply.Status, body)
		}
		return nil
	}
	if err := fetch(url[0]); err != nil {
		s.t.Fatal(err)
	}
	return func() error { return fetch(url[1] + "/") }
}

// Three coordinators share one port. The console has a context of its own, which lists only the
// first coordinator, and outlives that coordinator.
func TestCoordinatorsBehindOnePort(t *testing.T) {
	tier.Proxies.Require(t)
	for name, start := range map[string]func(*proxySite){
		"HAProxy by SNI":  func(s *proxySite) { s.startHAProxy("haproxy-passthrough.cfg") },
		"HAProxy to HTTP": func(s *proxySite) { s.startHAProxy("haproxy.cfg") },
		"HAProxy to TLS": func(s *proxySite) {
			s.startHAProxy("haproxy.cfg", ":7101", ":7101 ssl verify none")
		},
		"nginx to HTTP": func(s *proxySite) { s.startNginx() },
		"nginx to TLS":  func(s *proxySite) { s.startNginx("http://", "https://") },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newNamedProxySite(t)
			start(s)
			s.bootstrap()
			loadConsole := s.openConsole("--context", s.only("c1"))
			s.join("c2")
			s.join("c3")
			s.addParties(300)
			s.submitMasked("job", 2, "[8]")
			s.ended("job", tier.Timeout)
			eventually(t, tier.Timeout, "the console finds the new coordinators", func() error {
				log := s.procs["web"].log.String()
				if strings.Count(log, "found a coordinator") < 2 {
					return errors.New(log)
				}
				return nil
			})
			s.procs["c1"].kill()
			s.leader()
			eventually(t, tier.Timeout, "the console shows a page", loadConsole)
		})
	}
}

// addParties enrols three nodes, and imports rows into each.
func (s *site) addParties(rows int) {
	for i, node := range []string{"n1", "n2", "n3"} {
		s.enrol(node)
		s.generate(node, i+1, rows)
	}
}

func (s *site) submitMasked(name string, rounds int, hidden string) {
	s.submit(name, map[string]string{"rounds": fmt.Sprint(rounds), "model": name,
		"privacy": "{updates: masked}", "architecture": "{name: mlp, hidden: " + hidden + "}"})
}

// HAProxy is killed twice while updates are on their way.
func TestProxyRestartsInMidRound(t *testing.T) {
	tier.Proxies.Require(t)
	t.Parallel()
	const rounds = 8
	s := newNamedProxySite(t)
	s.startHAProxy("haproxy.cfg")
	s.bootstrap()
	s.addParties(1500)
	s.submitMasked("job", rounds, "[256, 256]")
	var interrupted uint64
	for range 2 {
		after := interrupted + 1
		eventually(t, tier.Timeout, "an update is on its way", func() error {
			if interrupted = s.spooled("job"); interrupted <= after {
				return errors.New("none is")
			}
			return nil
		})
		s.procs["proxy"].kill()
		s.refuses("no coordinator responds", "cluster", "status")
		s.startProxy()
	}
	j := s.ended("job", 2*tier.Timeout)
	if !slices.ContainsFunc(j.Rounds, func(r round) bool { return r.Masking != nil }) {
		t.Errorf("no round was masked: %+v", j.Rounds)
	}
	eventually(t, tier.Timeout, "each update is counted once", func() error {
		got := s.recounted()
		if got.counted < 3*rounds || got.twice > 0 || len(got.problems) > 0 {
			return fmt.Errorf("%+v", got)
		}
		t.Logf("%+v", got)
		return nil
	})
}

// BenchmarkProxy runs the same masked job directly and through HAProxy in HTTP mode, in turn, and
// reports the median times from submission to the end.
func BenchmarkProxy(b *testing.B) {
	proxied := newProxySite(b)
	proxied.startHAProxy("haproxy.cfg", "backend c1.example", "backend 127.0.0.1")
	direct := newProxySite(b)
	direct.setAddress("c1", direct.listens["c1"])
	sites := []*proxySite{direct, proxied}
	for _, s := range sites {
		s.bootstrap()
		s.addParties(1500)
	}
	seconds := map[*proxySite][]float64{}
	for i := 0; b.Loop(); i++ {
		for _, s := range sites {
			name := fmt.Sprint("job", i)
			began := time.Now()
			s.submitMasked(name, 10, "[256, 256]")
			s.watchJob(name)
			seconds[s] = append(seconds[s], time.Since(began).Seconds())
		}
		slices.Reverse(sites)
	}
	median := func(s *proxySite) float64 {
		return slices.Sorted(slices.Values(seconds[s]))[len(seconds[s])/2]
	}
	b.Logf("direct %.2f, proxied %.2f", seconds[direct], seconds[proxied])
	b.ReportMetric(median(direct), "direct-s")
	b.ReportMetric(median(proxied), "proxied-s")
	b.ReportMetric(median(proxied)/median(direct), "ratio")
}
