package coordinator

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/coordinator/internal/cluster"
	"choir.example/internal/state"
	"choir.example/internal/testutil/tier"
	"choir.example/privacy/seal"
)

// founded returns the setup of an initial coordinator. It has no listener and no dialer, so the
// coordinator uses real sockets, as in production.
func founded(t testing.TB) (*seal.Root, Config, Deps) {
	t.Helper()
	f := newFederation(t, loopback{t})
	cfg, deps := f.bootstrap()
	deps.Dial = nil
	return f.root, cfg, deps
}

// A coordinator can run from a directory that Found initialised, and keeps its identity across
// restarts. The test runs in real time because the coordinator opens and closes a real port.
func TestFoundedCoordinatorRuns(t *testing.T) {
	t.Parallel()
	_, cfg, deps := founded(t)
	for range 2 {
		c, err := New(cfg, deps)
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error, 1)
		go func() { done <- c.Run(ctx) }()
		within, stop := context.WithTimeout(t.Context(), tier.Timeout)
		s, err := c.replica.Wait(within, func(s *state.State) bool { return s.Cluster == "test" })
		stop()
		cancel()
		if err != nil {
			t.Error("not founded:", err)
		} else if v, ok := s.Coordinator("c1"); !ok || v.Address != cfg.Address {
			t.Errorf("the voter is %+v", v)
		}
		if err := <-done; err != nil {
			t.Fatal(err)
		}
	}
}

func TestDirectoryOfAnotherIsRefused(t *testing.T) {
	t.Parallel()
	root, cfg, deps := founded(t)
	for _, x := range []struct {
		what, want string
		change     func(*Config)
	}{
		{"another name", "belongs to coordinator c1", func(c *Config) { c.Name = "c2" }},
		{"another federation", "belongs to federation test", func(c *Config) { c.Cluster = "shop" }},
		{"another address", "remove the coordinator and join again",
			func(c *Config) { c.Address = "127.0.0.1:1" }},
		{"a directory that is not there", "--join TOKEN",
			func(c *Config) { c.Dir = filepath.Join(c.Dir, "mistyped") }},
	} {
		other := cfg
		x.change(&other)
		if _, err := New(other, deps); err == nil || !strings.Contains(err.Error(), x.want) {
			t.Errorf("%s: %v", x.what, err)
		}
	}
	if _, err := os.Stat(filepath.Join(cfg.Dir, "mistyped")); !errors.Is(err, os.ErrNotExist) {
		t.Error("what was only looked for was made:", err)
	}
	if err := Found(cfg, deps, root); err == nil ||
		!strings.Contains(err.Error(), "already belongs to a coordinator") {
		t.Errorf("founded twice: %v", err)
	}
	late := deps
	late.Now = func() time.Time { return time.Now().Add(-24 * time.Hour) }
	if _, err := New(cfg, late); !errors.Is(err, seal.ErrExpired) ||
		!strings.Contains(err.Error(), "the time on this machine is") {
		t.Errorf("a clock that is a day late: %v", err)
	}
}

func TestSecondProcessIsRefused(t *testing.T) {
	t.Parallel()
	_, cfg, deps := founded(t)
	if _, err := New(cfg, deps); err != nil {
		t.Fatal(err)
	}
	if _, err := New(cfg, deps); err == nil ||
		!strings.Contains(err.Error(), "another coordinator is using this directory") {
		t.Errorf("two at once: %v", err)
	}
}

// The private keys are sealed: the identity file contains no plaintext.
func TestIdentityIsSealed(t *testing.T) {
	t.Parallel()
	_, cfg, deps := founded(t)
	path := filepath.Join(cfg.Dir, "identity")
	info, err := os.Stat(path)
	if err != nil || info.Mode().Perm() != 0o600 {
		t.Fatal(info, err)
	}
	b, err := os.ReadFile(path)
	if err != nil || strings.Contains(string(b), "IssuerKey") ||
		strings.Contains(string(b), cfg.Address) {
		t.Fatal("in clear", err)
	}
	b[len(b)/2] ^= 1
	if err := os.WriteFile(path, b, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := New(cfg, deps); err == nil || !strings.Contains(err.Error(), "join again") {
		t.Errorf("a flipped bit: %v", err)
	}
}

// A coordinator does not start without its Raft log, because it would have lost its votes. An
// interrupted bootstrap, which left an empty log and no identity, can be repeated. A log that has
// been used is never adopted by a new bootstrap.
func TestLostRaftLogIsRefused(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFederation(t, inMemory(t))
		cfg, deps := f.bootstrap()
		log, id := filepath.Join(cfg.Dir, cluster.LogFile), filepath.Join(cfg.Dir, identityFile)
		if err := os.Rename(log, log+".away"); err != nil {
			t.Fatal(err)
		}
		if _, err := New(cfg, deps); err == nil || !strings.Contains(err.Error(), "is missing") ||
			!strings.Contains(err.Error(), "join again") {
			t.Errorf("without its log: %v", err)
		}
		if err := errors.Join(os.Rename(log+".away", log), os.Remove(id)); err != nil {
			t.Fatal(err)
		}
		if err := Found(cfg, deps, f.root); err != nil {
			t.Error("founded again after an interruption:", err)
		}
		f.start(cfg, deps)
		f.wait("c1", "founded", func(s *state.State) bool { return s.Cluster == "test" })
		f.stop()
		if err := os.Remove(id); err != nil {
			t.Fatal(err)
		}
		if err := Found(cfg, deps, f.root); err == nil ||
			!strings.Contains(err.Error(), "identity is missing") {
			t.Errorf("founded on a log that was used: %v", err)
		}
	})
}

// If the data key is missing but files sealed with it exist, the coordinator does not create a new
// key. The error explains how to recover.
func TestLostDataKeyIsNotReplaced(t *testing.T) {
	t.Parallel()
	root, cfg, deps := founded(t)
	key := filepath.Join(cfg.Dir, "keys", "data.key")
	if err := os.Remove(key); err != nil {
		t.Fatal(err)
	}
	for _, file := range []string{"identity", "raft.db"} { // either file is enough to cause the error
		path := filepath.Join(cfg.Dir, file)
		_, err := New(cfg, deps)
		if file != "identity" {
			err = Found(cfg, deps, root)
		}
		if !errors.Is(err, seal.ErrKeyLost) {
			t.Fatalf("%s: %v", file, err)
		}
		for _, want := range []string{key + " is missing", path, "restore a copy",
			"remove it from the cluster and join again"} {
			if !strings.Contains(err.Error(), want) {
				t.Errorf("%s: %q does not say %q", file, err, want)
			}
		}
		if _, err := os.Stat(key); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("%s: a key was made: %v", file, err)
		}
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
	}
	if err := Found(cfg, deps, root); err != nil {
		t.Errorf("a directory in which nothing is sealed: %v", err)
	}
}
