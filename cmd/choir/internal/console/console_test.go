package console

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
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
