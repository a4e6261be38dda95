//go:build linux

package live_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"choir.example/internal/testutil/tier"
)

// Three coordinators are reduced to two and then one. A removed coordinator exits and reports why,
// even if it was down when it was removed. The last coordinator commits on its own, also after a
// restart.
func TestRemoveCoordinatorsDownToOne(t *testing.T) {
	tier.Soak.Require(t)
	t.Parallel()
	s := stopped(t)
	for _, c := range coordinators {
		s.again(c)
	}
	for _, c := range coordinators {
		s.ready(c)
	}
	s.procs["c3"].kill()
	s.choir("cluster", "remove", "c3", "--yes")
	s.fails(s.again("c3"), "was removed from the federation", "empty directory")

	second := s.procs["c2"]
	s.choir("cluster", "remove", "c2", "--yes")
	if code := second.wait(t, tier.Timeout); code != 1 {
		t.Errorf("c2 exits with %d", code)
	}
	s.choir("token", "create", "--out", "alone.token")
	s.procs["c1"].stop(t)
	s.again("c1")
	s.ready("c1")
	s.choir("token", "create", "--out", "again.token")
	s.refuses("the last coordinator cannot be removed", "cluster", "remove", "c1", "--yes")
}

// A node is ready while coordinators respond to it. A revoked node reports that it is revoked and
// how to rejoin; a new token alone is not enough.
func TestRevokedNode(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	s := stopped(t)
	start := func() {
		for _, c := range []string{"c1", "c2"} {
			s.again(c)
		}
		for _, c := range []string{"c1", "c2"} {
			s.ready(c)
		}
	}
	notReady := func(text string) {
		t.Helper()
		eventually(t, tier.Timeout, "n1 is not ready: "+text, func() error {
			if code, body, err := s.health("n1", "/readyz"); err != nil ||
				code != http.StatusServiceUnavailable || !strings.Contains(body, text) {
				return fmt.Errorf("%d %s %v", code, body, err)
			}
			return nil
		})
	}
	start()
	s.again("n1")
	s.ready("n1")
	s.procs["c1"].kill()
	s.procs["c2"].kill()
	notReady("no coordinator responds")
	start()
	s.ready("n1")

	s.choir("token", "create", "--out", "new.token")
	s.choir("cluster", "revoke", "n1", "--yes")
	notReady("has permanently revoked this node")
	if out := s.choir("node", "status", "--config", "n1.yaml"); !strings.Contains(out,
		"is not ready: the federation has permanently revoked this node") {
		t.Errorf("node status says\n%s", out)
	}
	s.procs["n1"].stop(t)
	p := s.start("n1", "node", "--join-file", "new.token", "--config", "n1.yaml")
	notReady("under a different name with an empty directory and a new token")
	for _, text := range []string{"the token is used only to find newer coordinators",
		"level=ERROR", "can no longer participate"} {
		// The log passes through a pipe, so it can lag behind the health check.
		eventually(t, tier.Timeout, "n1 says "+text, func() error {
			if !strings.Contains(p.log.String(), text) {
				return fmt.Errorf("its log is\n%s", p.log)
			}
			return nil
		})
	}
}
