//go:build linux

package live_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"choir.example/internal/testutil/tier"
)

// root returns the fingerprint of the federation's root, as reported by the coordinators.
func (s *site) root() string {
	s.t.Helper()
	return decode[struct {
		Root string `json:"root"`
	}](s.t, s.choir("cluster", "status", "-o", "json")).Root
}

// says waits until a process has logged a text.
func (s *site) says(name, text string) {
	s.t.Helper()
	eventually(s.t, tier.Timeout, name+" says "+text, func() error {
		if !strings.Contains(s.procs[name].log.String(), text) {
			return errors.New(last(s.procs[name].log.String(), 5))
		}
		return nil
	})
}

// The root is rotated while a job runs and while one node and one coordinator are stopped. Rounds
// continue, and both rejoin by themselves. Only the new root key admits a new coordinator. Every
// update with a receipt is counted once, and the audit log verifies with both the first and the
// last root.
func TestRootIsRotatedWhileAJobRuns(t *testing.T) {
	tier.Soak.Require(t)
	t.Parallel()
	s := federation(t)
	first := s.root()
	stop := func(name string) {
		if code := s.procs[name].stop(t); code != 0 {
			t.Errorf("%s: exit %d", name, code)
		}
	}
	// Stop n3 before it sends an update. Otherwise it could miss the receipt, which is no longer
	// available after eight rounds.
	stop("n3")
	s.submit("long", small(5000))
	s.uploading("long")
	stop("c3")
	s.choir("cluster", "rotate-root", "--root-key", "root.key", "--new-root-key", "root-2.key",
		"--passphrase-file", "pass", "--yes")
	second := s.root()
	if second == first {
		t.Fatal("the root is the same")
	}
	for _, c := range []string{"c1", "c2"} {
		s.says(c, "this coordinator's certificates were replaced")
	}
	for _, n := range []string{"n1", "n2"} {
		s.says(n, "the federation has a new root")
		s.says(n, "certificate renewed")
	}
	before, err := s.job("long")
	if err != nil {
		t.Fatal(err)
	}
	eventually(t, tier.Timeout, "rounds go on", func() error {
		j, err := s.job("long")
		if err == nil && j.State == "running" && j.Round < before.Round+2 {
			err = fmt.Errorf("round %d, it was %d", j.Round, before.Round)
		}
		return err
	})
	s.again("c3")
	s.says("c3", "this coordinator's certificates were replaced")
	s.ready("c3")
	s.again("n3")
	s.says("n3", "the federation has a new root")
	s.ready("n3")

	// Add a fourth coordinator. The old key is rejected, with the reason.
	s.copyConfig("c3", "c4")
	s.choir("token", "create", "--role", "coordinator", "--out", "c4.token")
	s.start("c4", "coordinator", "--join", "c4.token", "--config", "c4.yaml")
	eventually(t, tier.Timeout, "c4 asks to join", func() error {
		if out, errs, code := s.try("cluster", "joins"); code != 0 || !strings.Contains(out, "c4") {
			return errors.New(errs)
		}
		return nil
	})
	s.refuses("which has been replaced by "+second, "cluster", "approve", "c4",
		"--root-key", "root.key", "--passphrase-file", "pass")
	s.choir("cluster", "approve", "c4", "--root-key", "root-2.key", "--passphrase-file", "pass")
	s.ready("c4")

	if j, err := s.job("long"); err != nil || j.State != "running" {
		t.Errorf("the job is %s: %v", j.State, err)
	}
	s.stop("long")
	s.exact("long")
	s.choir("audit", "verify", "run.bundle", "--root", first)
	s.choir("audit", "verify", "run.bundle", "--root", second)
}
