package coordinator

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/coordinator/internal/cluster"
	"choir.example/internal/state"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// browser returns an HTTP client for a coordinator's console, which is served over TLS on the
// coordinator's only port.
func (f *testFederation) browser(name string, cred *seal.Credential) *http.Client {
	f.t.Helper()
	transport := &http.Transport{DialTLSContext: func(ctx context.Context, network,
		_ string) (net.Conn, error) {
		raw, err := f.place.Dial(ctx, f.member(name).cfg.Address)
		if err != nil {
			return nil, err
		}
		return tls.Client(raw, seal.ClientTLS(cred, f.root.Certificate(), time.Now, cluster.ProtoHTTP,
			nil)), nil
	}}
	// The HTTP server ends each request by setting a read deadline in the past. With bufconn, that
	// deadline may fire after it has been cleared and cancel the next request on the connection.
	transport.DisableKeepAlives = true
	return &http.Client{Transport: transport, Timeout: 20 * time.Second}
}

// ask makes one request and reads the whole response.
func (f *testFederation) ask(c *http.Client, method, path string) (*http.Response, string) {
	f.t.Helper()
	req, err := http.NewRequestWithContext(f.ctx(), method, "https://console"+path, nil)
	if err != nil {
		f.t.Fatal(err)
	}
	reply, err := c.Do(req)
	if err != nil {
		f.t.Fatalf("%s %s: %v", method, path, err)
	}
	defer reply.Body.Close()
	body, err := io.ReadAll(reply.Body)
	if err != nil {
		f.t.Fatalf("%s %s: %v", method, path, err)
	}
	return reply, string(body)
}

// People can read every console page. The console is read-only, and text supplied by others is
// escaped so that it cannot become markup.
func TestConsolePages(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 3)
		nodes := f.enrol("a", "b")
		f.submit(testJob(t, 1))
		f.statistics(nodes)
		f.hostileNode("c1", "hostile", `<script>alert("label")</script>`)
		for _, role := range []seal.Role{seal.RoleOperator, seal.RoleOfficer, seal.RoleAuditor} {
			c := f.browser("c1", f.certify(role, "ada"))
			for path, want := range map[string]string{
				"/": "<h1>Overview", "/cluster": "3 coordinators, 3 reachable", "/nodes": "hostile",
				"/nodes/hostile": "&lt;script&gt;", "/jobs": ">job</a>",
				"/jobs/job/runs/1": "statistics",
				"/releases":        "Nothing has been published yet", "/records": "genesis",
				"/records/0": f.root.Fingerprint(),
			} {
				reply, body := f.ask(c, http.MethodGet, path)
				if reply.StatusCode != http.StatusOK || !strings.Contains(body, want) {
					t.Errorf("%s at %s: %s, want a page with %q: %s", role, path, reply.Status, want, body)
				}
				csp := reply.Header.Get("Content-Security-Policy")
				if !strings.Contains(csp, "default-src 'none'") || strings.Contains(csp, "unsafe") ||
					strings.Contains(csp, "script-src") {
					t.Errorf("%s: policy %q", path, csp)
				}
				if strings.Contains(body, "<script") {
					t.Errorf("%s: a script in %s", path, body)
				}
			}
			for _, method := range []string{http.MethodPost, http.MethodPut, http.MethodDelete,
				http.MethodPatch, http.MethodOptions} {
				if reply, body := f.ask(c, method,
					"/jobs/job"); reply.StatusCode != http.StatusMethodNotAllowed ||
					strings.Contains(body, "statistics") {
					t.Errorf("%s %s: %s", role, method, reply.Status)
				}
			}
		}
	})
}

// hostileNode enrols a node with a malicious label.
func (f *testFederation) hostileNode(coordinator, name, label string) {
	f.t.Helper()
	reply, err := f.operators().CreateToken(f.ctx(),
		&choirv1.CreateTokenRequest{LifetimeMs: 60_000, Labels: map[string]string{"note": label}})
	if err != nil {
		f.t.Fatal(err)
	}
	token, err := seal.ParseToken(reply.Token)
	if err != nil {
		f.t.Fatal(err)
	}
	key, err := seal.NewKey(rand.Reader)
	if err != nil {
		f.t.Fatal(err)
	}
	if _, err := f.enrolAt(coordinator, enrolment(token, name, key)); err != nil {
		f.t.Fatal(err)
	}
	f.wait(coordinator, "the node is enrolled",
		func(s *state.State) bool { _, ok := s.Nodes[name]; return ok })
}

// A certificate is rejected as soon as it expires, even if the browser keeps its connection open.
func TestConsoleLooksAgain(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 1)
		c := f.browser("c1", f.certifyFor(seal.RoleAuditor, "brief", time.Now(), 2*time.Second))
		c.Transport.(*http.Transport).DisableKeepAlives = false // the connection outlives the certificate
		if reply, _ := f.ask(c, http.MethodGet, "/records"); reply.StatusCode != http.StatusOK {
			t.Fatal(reply.Status)
		}
		f.eventually("the certificate has expired", func() bool {
			reply, body := f.ask(c, http.MethodGet, "/records")
			return reply.StatusCode == http.StatusUnauthorized &&
				strings.Contains(body, seal.ErrExpired.Error())
		})
	})
}

// visit requests a page, bypassing the checks of the TLS handshake, and returns the status code.
func (f *testFederation) visit(name string, cred *seal.Credential) int {
	f.t.Helper()
	r := httptest.NewRequest(http.MethodGet, "/", nil)
	r.TLS = &tls.ConnectionState{}
	if cred != nil {
		for _, der := range cred.Chain {
			cert, err := x509.ParseCertificate(der)
			if err != nil {
				f.t.Fatal(err)
			}
			r.TLS.PeerCertificates = append(r.TLS.PeerCertificates, cert)
		}
	}
	w := httptest.NewRecorder()
	f.member(name).console().ServeHTTP(w, r)
	return w.Code
}

// A revoked person cannot load any more pages, on either an existing connection or a new one.
func TestConsoleIsClosedToTheRevoked(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 1)
		cred := f.certify(seal.RoleAuditor, "eve")
		c := f.browser("c1", cred)
		if reply, _ := f.ask(c, http.MethodGet, "/records"); reply.StatusCode != http.StatusOK {
			t.Fatal(reply.Status)
		}
		if _, err := f.operators().RevokePerson(f.ctx(),
			&choirv1.RevokePersonRequest{Fingerprint: seal.Fingerprint(cred.Chain[0])}); err != nil {
			t.Fatal(err)
		}
		f.eventually("nothing is answered", func() bool {
			reply, err := c.Get("https://console/records")
			if err != nil {
				return true
			}
			_ = reply.Body.Close()
			return reply.StatusCode == http.StatusUnauthorized
		})
		if err := f.knock("c1", cluster.ProtoHTTP, cred); err == nil {
			t.Error("a new connection is let in")
		}
		if code := f.visit("c1", cred); code != http.StatusUnauthorized {
			t.Errorf("past the handshake: %d", code)
		}
	})
}

// The console checks the caller itself and does not rely on the handshake alone.
func TestConsoleRefusesOtherRoles(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 1)
		welcome, strangers := f.people()
		for _, p := range welcome {
			if code := f.visit("c1",
				p.cred); (code == http.StatusOK) != slices.Contains(mayConnect[cluster.ProtoHTTP], p.role) {
				t.Errorf("%s: %d", p.who, code)
			}
		}
		for _, p := range strangers {
			if p.who == "operator whose key is another" {
				continue // only a handshake can detect a wrong key
			}
			if code := f.visit("c1", p.cred); code == http.StatusOK {
				t.Errorf("%s: %d", p.who, code)
			}
		}
	})
}
