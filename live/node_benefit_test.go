//go:build linux

package live_test

import (
	"errors"
	"regexp"
	"testing"

	"choir.example/internal/testutil/tier"
)

// A node owner can see how a released model benefits the node, even while the node is stopped.
func TestWorth(t *testing.T) {
	tier.Soak.Require(t)
	t.Parallel()
	s := federation(t)
	s.submit("purchase", small(3))
	s.ended("purchase", tier.Timeout)
	line := regexp.MustCompile(
		`(?m)^purchase: AUC local 0\.\d{3}, federated 0\.\d{3} \(release \d+\)$`)
	worth := func() string {
		return line.FindString(s.choir("node", "status", "--all", "--config", "n1.yaml"))
	}
	var seen string
	eventually(t, tier.Timeout, "n1 compares the release with a model trained alone", func() error {
		if seen = worth(); seen == "" {
			return errors.New("its status does not say so")
		}
		return nil
	})
	t.Log(seen)
	s.procs["n1"].stop(t)
	if now := worth(); now != seen {
		t.Errorf("after its end: %q, want %q", now, seen)
	}
}
