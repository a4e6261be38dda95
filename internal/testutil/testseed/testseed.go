// Package testseed gives tests reproducible randomness, both for the keys, masks and noise of their
// federations and for generating data. The seed is 0 unless CHOIR_TEST_SEED is set, and each test
// that uses the seed logs it.
//
// The seed does not control goroutine scheduling, the randomness inside the TLS, age, raft and
// memberlist libraries, or anything in a child process.
package testseed

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"

	"choir.example/internal/platform/randsource"
	"choir.example/internal/testutil/tier"
)

// running maps the name of a running test to its *state.
var running sync.Map

type state struct {
	seed uint64
	// streams counts how many random streams Reader has created for each name. The values have type
	// *atomic.Uint64.
	streams sync.Map
}

func stateOf(t testing.TB) *state {
	t.Helper()
	seed, err := strconv.ParseUint(cmp.Or(tier.Setting("SEED"), "0"), 10, 64)
	if err != nil {
		t.Fatalf("CHOIR_TEST_SEED: %v", err)
	}
	s, known := running.LoadOrStore(t.Name(), &state{seed: seed})
	if !known {
		t.Cleanup(func() { running.Delete(t.Name()) })
		if _, benchmark := t.(*testing.B); !benchmark {
			t.Logf("CHOIR_TEST_SEED=%d", seed)
		}
	}
	return s.(*state)
}

// Of returns the test's seed.
func Of(t testing.TB) uint64 {
	t.Helper()
	return stateOf(t).seed
}

// Reader returns a deterministic replacement for crypto/rand.Reader. Its bytes depend on the seed,
// the test, the given name and the number of earlier calls with that name. Nodes and coordinators
// with different names therefore do not affect each other's random numbers. After a restart, a node
// or coordinator gets new random numbers, so it never repeats a key or nonce.
func Reader(t testing.TB, name string) io.Reader {
	t.Helper()
	return stateOf(t).stream(t.Name(), name)
}

// Context returns a context derived from t.Context. Federations started with it get their
// randomness from Reader.
func Context(t testing.TB) context.Context {
	t.Helper()
	s := stateOf(t)
	return randsource.WithSource(t.Context(),
		func(name string) io.Reader { return s.stream(t.Name(), name) })
}

func (s *state) stream(test, name string) io.Reader {
	count, _ := s.streams.LoadOrStore(name, new(atomic.Uint64))
	key := fmt.Appendf(nil, "%d %q %q %d", s.seed, test, name, count.(*atomic.Uint64).Add(1))
	return &lockedReader{r: rand.NewChaCha8(sha256.Sum256(key))}
}

type lockedReader struct {
	mu sync.Mutex // guards r
	r  io.Reader
}

func (l *lockedReader) Read(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.r.Read(b)
}
