package console

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"choir.example/cmd/choir/internal/client"
	"choir.example/internal/present/advice"
	"choir.example/privacy/seal"
)

// Requests go first to the coordinator that responded last, until it fails.
func TestLastAnswerIsAskedFirst(t *testing.T) {
	coordinator := httptest.NewTLSServer(http.NotFoundHandler())
	defer coordinator.Close()
	alive := map[string]bool{"c1:443": true, "c2:443": true}
	p := &Proxy{addresses: []string{"c1:443", "c2:443"}, transport: &http.Transport{
		DisableKeepAlives: true,
		DialTLSContext: func(_ context.Context, _, address string) (net.Conn, error) {
			if !alive[address] {
				return nil, errors.New("it is dead")
			}
			return tls.Dial("tcp", coordinator.Listener.Addr().String(),
				&tls.Config{InsecureSkipVerify: true})
		}}}
	for _, step := range []struct{ dies, first string }{{"", "c1:443"}, {"c1:443", "c2:443"}} {
		delete(alive, step.dies)
		if _, err := p.fetch(t.Context(), "/"); err != nil || p.addresses[0] != step.first {
			t.Errorf("after the death of %q %s is asked first: %v", step.dies, p.addresses[0], err)
		}
	}
	delete(alive, "c2:443")
	if _, err := p.fetch(t.Context(), "/"); err == nil {
		t.Error("nobody is alive, and there is a page")
	}
}

// If no known coordinator responds, the console tries those that were added to the context since.
func TestNewCoordinatorsAreTried(t *testing.T) {
	silent := func(http.ResponseWriter, *http.Request) {}
	coordinator := httptest.NewTLSServer(http.HandlerFunc(silent))
	defer coordinator.Close()
	root, err := seal.NewRoot("shop", time.Now(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	saved := client.ContextFile{Cluster: "shop", Root: root.Fingerprint(),
		Addresses: []string{"c1:443", "c2:443"}}
	if err := client.Save(dir, saved, seal.LineageFrom(root.Certificate())); err != nil {
		t.Fatal(err)
	}
	p := &Proxy{addresses: []string{"c1:443"}, reader: advice.Context{Dir: dir}}
	p.transport = &http.Transport{DisableKeepAlives: true,
		DialTLSContext: func(_ context.Context, _, address string) (net.Conn, error) {
			if address == "c1:443" {
				return nil, errors.New("it is dead")
			}
			return tls.Dial("tcp", coordinator.Listener.Addr().String(),
				&tls.Config{InsecureSkipVerify: true})
		}}
	page := httptest.NewRecorder()
	p.forward(page, httptest.NewRequest(http.MethodGet, "/", nil))
	if page.Code != http.StatusOK {
		t.Errorf("%d %s", page.Code, page.Body)
	}
}
