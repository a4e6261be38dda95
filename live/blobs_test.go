//go:build linux

package live_test

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"choir.example/internal/testutil/tier"
)

// released returns a federation with a published release.
func released(t *testing.T) *site {
	t.Helper()
	s := federation(t)
	s.submit("purchase", small(1))
	s.ended("purchase", tier.Timeout)
	return s
}

// pull fetches the release from one coordinator, as an operator does.
func (s *site) pull(from string) {
	s.t.Helper()
	file := from + ".safetensors"
	s.choir("model", "pull", "--context", s.only(from), "purchase", "--version", "1", "--variant",
		"float32", "--to", file)
}

// Two coordinators lose their models at the same time. Then all three lose them in turn, each as
// soon as the previous one is ready. No release is lost, and a coordinator that lacks a release is
// not ready.
func TestModelsSurviveEmptiedDisks(t *testing.T) {
	tier.Soak.Require(t)
	t.Parallel()
	s := released(t)
	s.stopAll()
	for _, c := range []string{"c1", "c2"} {
		s.empty(c)
		s.again(c)
	}
	for _, c := range []string{"c1", "c2"} {
		eventually(t, tier.Timeout, c+" says what it lacks", func() error {
			code, body, err := s.health(c, "/readyz")
			if code == http.StatusOK {
				return fmt.Errorf("%w: it is ready without the release", errEnded)
			}
			if err == nil && !strings.Contains(body, "of purchase (") {
				err = errors.New(body)
			}
			return err
		})
	}
	s.again("c3") // the last coordinator that has the release
	for _, c := range coordinators {
		s.ready(c)
	}
	start := time.Now()
	for _, c := range []string{"c3", "c1", "c2"} {
		if code := s.procs[c].stop(t); code != 0 {
			t.Errorf("%s: exit %d after SIGTERM", c, code)
		}
		s.empty(c)
		s.again(c)
		s.ready(c)
	}
	t.Logf("all three were emptied and are ready after %v", time.Since(start).Round(time.Millisecond))
	s.pull("c1")
}

// empty deletes the models and batches of a stopped coordinator.
func (s *site) empty(coordinator string) {
	s.t.Helper()
	if err := os.RemoveAll(s.path(coordinator, "blobs")); err != nil {
		s.t.Fatal(err)
	}
}

// A coordinator detects a flipped byte in a release by itself, reports it to operators, and fetches
// the file from the other coordinators. Afterwards it can restore their copies on its own.
func TestFlippedByte(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	s := released(t)
	s.procs["c2"].stop(t)
	file := s.released("c2")
	b := []byte(read(t, file))
	b[len(b)/2] ^= 1
	damaged := string(b)
	write(t, file, damaged)
	s.again("c2")
	eventually(t, tier.Timeout, "c2 repairs the file", func() error {
		if now, err := os.ReadFile(file); err != nil || string(now) == damaged {
			return fmt.Errorf("it is as it was, or gone: %v", err)
		}
		return nil
	})
	s.ready("c2")
	const remark = "damaged blobs found on disk since startup: 1,"
	if _, body, err := s.health("c2", "/readyz"); err != nil || !strings.Contains(body, remark) ||
		!strings.Contains(body, "release 1 of purchase (float32") {
		t.Errorf("readyz does not name the damage: %s %v", body, err)
	}
	if _, body, err := s.health("c2", "/metrics"); err != nil ||
		!strings.Contains(body, "\nchoir_coordinator_damaged_blobs_total 1\n") {
		t.Errorf("metrics do not count the damage: %v", err)
	}
	// The other coordinators reconnect with a backoff, so c2 can be ready before they reach it.
	eventually(t, tier.Timeout, "cluster status names the damage", func() error {
		if out := s.choir("cluster", "status"); !strings.Contains(out, remark) {
			return errors.New(out)
		}
		return nil
	})
	for _, c := range []string{"c1", "c3"} {
		s.procs[c].kill()
		s.empty(c)
	}
	s.again("c1")
	s.again("c3")
	s.ready("c1")
	s.ready("c3")
	s.pull("c3")
}

// released returns the path at which a coordinator stores the release.
func (s *site) released(coordinator string) string {
	s.t.Helper()
	rel := decode[struct {
		Variants []struct{ Name, Digest string }
	}](s.t, s.choir("model", "show", "purchase", "-o", "json"))
	for _, v := range rel.Variants {
		if v.Name == "float32" {
			return s.path(coordinator, "blobs", v.Digest[:2], v.Digest[2:])
		}
	}
	s.t.Fatal("the release has no float32")
	return ""
}
