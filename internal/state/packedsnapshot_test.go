package state_test

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"choir.example/internal/state"
	"choir.example/internal/testutil/tier"
)

// packed returns the snapshot in the format that replicas exchange.
func packed(t testing.TB, s *state.State) []byte {
	t.Helper()
	var b bytes.Buffer
	if err := s.Write(&b); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// Every state of every transcript survives a round trip through the snapshot that replicas
// exchange. Until all replicas can read packed snapshots, the format of version 1 is used.
func TestReplicasExchangeWholeStates(t *testing.T) {
	tier.Long.Require(t)
	formats := map[string]int{}
	for _, tr := range transcripts(t) {
		states := history(t, tr.entries(t))
		for i, s := range states {
			if i%8 > 0 && i < len(states)-1 {
				continue
			}
			b := packed(t, s)
			formats[string(b[:len("choir state 1")])]++
			if s.Speaks() == 1 && string(b) != snap(t, s) {
				t.Fatalf("%s, entry %d: not as version 1 wrote it", tr.name, s.Index)
			}
			got, err := state.Read(bytes.NewReader(b))
			if err != nil {
				t.Fatalf("%s, entry %d: %v", tr.name, s.Index, err)
			}
			if snap(t, got) != snap(t, s) {
				t.Fatalf("%s, entry %d: another state", tr.name, s.Index)
			}
		}
	}
	if formats["choir state 1"] == 0 || formats["choir state 2"] == 0 {
		t.Errorf("not both formats: %v", formats)
	}
}

// upgraded returns a state in which all coordinators have agreed on protocol 2.
func upgraded(t testing.TB) *state.State {
	all := history(t, load(t, "protocol").entries(t))
	return all[len(all)-1]
}

func TestADamagedPackedSnapshotIsRefused(t *testing.T) {
	tier.Long.Require(t)
	s := upgraded(t)
	whole := packed(t, s)
	if !strings.HasPrefix(string(whole), "choir state 2\n") {
		t.Fatal("it is not packed")
	}
	for i := 0; i < len(whole); i += 5 {
		if _, err := state.Read(bytes.NewReader(whole[:i])); err == nil {
			t.Fatalf("read though cut after %d bytes", i)
		}
		b := bytes.Clone(whole)
		b[i] ^= 1 << (i % 8)
		if got, err := state.Read(bytes.NewReader(b)); err == nil && snap(t, got) != snap(t, s) {
			// Some bits are insignificant, so success is an error only if the state differs.
			t.Fatalf("another state with a bit of byte %d flipped", i)
		}
	}
}

// A version that does not understand everything in a snapshot reports that it is too old.
func TestANewerPackedSnapshotIsRefused(t *testing.T) {
	s := upgraded(t)
	next := *s
	next.Protocol = 99
	if _, err := state.Read(bytes.NewReader(packed(t, &next))); !errors.Is(err, state.ErrNewer) {
		t.Errorf("a later protocol: %v", err)
	}
}
