package state_test

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"reflect"
	"runtime"
	"strings"
	"testing"

	"choir.example/internal/state"
	"choir.example/internal/testutil/tier"
)

// framed prepends the digest line to a state's JSON, as Encode does.
func framed(body string) []byte {
	return append(fmt.Appendf(nil, "choir state 1 %x\n", sha256.Sum256([]byte(body))), body...)
}

func bodyOf(t testing.TB, s *state.State) string {
	t.Helper()
	_, body, _ := strings.Cut(snap(t, s), "\n")
	return body
}

func TestADamagedSnapshotIsRefused(t *testing.T) {
	tier.Long.Require(t)
	s, _ := stateAt(t, "job", "training charged")
	whole := []byte(snap(t, s))
	if !bytes.Equal(whole, framed(bodyOf(t, s))) {
		t.Fatal("a snapshot is not framed as these tests think")
	}
	refuse := func(what string, b []byte) {
		if _, err := state.Decode(b); err == nil || !strings.Contains(err.Error(), "damaged") {
			t.Fatalf("%s: %v", what, err)
		}
	}
	for i := range whole {
		b := bytes.Clone(whole)
		b[i] ^= 1 << (i % 8)
		refuse(fmt.Sprintf("a bit of byte %d flipped", i), b)
		refuse(fmt.Sprintf("cut after %d bytes", i), whole[:i])
	}
	refuse("a line more", append(bytes.Clone(whole), '\n'))
	refuse("another version", bytes.Replace(whole, []byte("state 1"), []byte("state 2"), 1))
}

// A snapshot may be intact and still hold a state that no log can produce. It must be rejected, or
// Apply would fail on it much later.
func TestASnapshotOfAnImpossibleStateIsRefused(t *testing.T) {
	s, _ := stateAt(t, "job", "released")
	body := bodyOf(t, s)
	for _, c := range []struct{ old, spoilt, want string }{
		{`{"Index"`, `{"Extra":1,"Index"`, `unknown field "Extra"`},
		{`{"Index"`, `{"Index":-1,"Index"`, `cannot unmarshal`},
		{body, body + "{}", `unexpected data after the state`},
		{body, `null`, `the snapshot is incomplete`},
		{body, `{}`, `the snapshot is incomplete`},
		{`"Nodes":{`, `"Nodes":null,"N":{`, `unknown field "N"`},
		{`"Name":"ada"`, `"Name":"zoe"`, `not sorted by name, or bob is listed twice`},
		{`"Chain":["YWRhJ3M="]`, `"Chain":[]`, `coordinator ada has no certificate`},
		{`"Chain":["YWRhJ3M="]`, `"Chain":null`, `coordinator ada has no certificate`},
		{`"purchase":{`, `"purchase":{"Stopping":true,`,
			`the job is marked as stopping, but has no open round`},
		{`"purchase":{"Name":"purchase"`, `"purchase":null,"other":{"Name":"purchase"`,
			`job other: the job is missing or stored under another name`},
		{`"Spec":"`, `"Spec":"AAAA`, `decode specification of job purchase`},
		{`"Rounds":[{`, `"Rounds":[null,{`, `the round at index 0`},
		{`"Phase":"closed"`, `"Phase":"open"`, `the round at index 0`},
		{`"Cohort":["east","north"`, `"Cohort":["north","east"`, `not a sorted list of enrolled nodes`},
		{`"Cohort":["east"`, `"Cohort":["eve"`, `not a sorted list of enrolled nodes`},
		{`"Incidents":{}`, `"Incidents":null`, `not a sorted list of enrolled nodes`},
		{`"Count":3`, `"Count":4`, `the round's count is 4, but it has 3 accepted updates`},
		{`"Cohort":["east","north","south","west"]`, `"Cohort":["east","north","south"]`,
			`has an update from node west, which is not in its cohort`},
		{`"Version":1`, `"Version":2`, `release 1 of model buyer has an unexpected version number`},
		{`"Records":["`, `"Records":["","`, `does not match`},
	} {
		if !strings.Contains(body, c.old) {
			t.Fatalf("the snapshot has no %s", c.old)
		}
		_, err := state.Decode(framed(strings.Replace(body, c.old, c.spoilt, 1)))
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%.40s: %v, want %q", c.spoilt, err, c.want)
		}
	}
}

func TestAJobsLastRoundHasItsDetails(t *testing.T) {
	s, _ := stateAt(t, "job", "statistics open")
	body := strings.Replace(bodyOf(t, s), `"Accepted":{}`, `"Accepted":null`, 1)
	if _, err := state.Decode(framed(body)); err == nil ||
		!strings.Contains(err.Error(), "must have its details") {
		t.Errorf("restored, or %v", err)
	}
}

// A snapshot contains no length fields, so the memory that a malicious snapshot makes a replica
// allocate is proportional to the snapshot's size.
func TestARestoreTakesMemoryInProportion(t *testing.T) {
	tier.Long.Require(t)
	for _, element := range []string{`{"Jobs":{"a":{"Rounds":[{}%s]}}}`, `{"Coordinators":[{}%s]}`,
		`{"Log":{"Records":[""%s]}}`} {
		unit := element[strings.Index(element, "[")+1 : strings.Index(element, "%")]
		b := framed(fmt.Sprintf(element, strings.Repeat(","+unit, 30_000)))
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		if _, err := state.Decode(b); err == nil {
			t.Errorf("%.20s: restored", element)
		}
		runtime.ReadMemStats(&after)
		if got, limit := after.TotalAlloc-before.TotalAlloc, uint64(len(b))*3000; got > limit {
			t.Errorf("%.20s: %d bytes allocated for a snapshot of %d", element, got, len(b))
		}
	}
}

func FuzzRestore(f *testing.F) {
	tier.Long.Require(f)
	for _, tr := range transcripts(f) {
		s := state.New()
		for _, e := range tr.entries(f) {
			s, _ = e.apply(s)
		}
		f.Add([]byte(bodyOf(f, s)))
	}
	var next [][]byte
	for _, g := range good {
		next = append(next, encoded(f, g.command))
	}
	for _, stage := range maskedStages {
		s, _ := stateAt(f, "groups", stage)
		f.Add([]byte(bodyOf(f, s)))
		next = append(next, encoded(f, goodMasked[stage]))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		if _, err := state.Decode(body); err == nil {
			t.Fatal("restored without its digest")
		}
		s, err := state.Decode(framed(string(body)))
		if err != nil {
			return
		}
		again := snap(t, s)
		if snap(t, restore(t, again)) != again {
			t.Fatal("a snapshot of the restored state restores another")
		}
		for _, data := range next { // Apply must not panic on any state that was accepted
			_, _ = state.Apply(s, s.Index+1, 1, data)
			_, _ = state.Apply(s, s.Index+1, 2, data)
		}
	})
}

func FuzzDecode(f *testing.F) {
	tier.Long.Require(f)
	seeds := map[string]bool{} // transcripts share many commands
	for _, tr := range transcripts(f) {
		for _, e := range tr.entries(f) {
			if !seeds[string(e.data)] {
				seeds[string(e.data)] = true
				f.Add(e.data)
			}
		}
	}
	for _, g := range good {
		f.Add(encoded(f, g.command))
	}
	stages := []string{"submitted", "training open", "training charged", "evaluation closed"}
	var states []*state.State
	var snaps []string
	for _, stage := range stages {
		s, _ := stateAt(f, "job", stage)
		states, snaps = append(states, s), append(snaps, snap(f, s))
	}
	for _, stage := range maskedStages {
		s, _ := stateAt(f, "groups", stage)
		states, snaps = append(states, s), append(snaps, snap(f, s))
		f.Add(encoded(f, goodMasked[stage]))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		for i, s := range states {
			if i >= len(stages) && !strings.Contains(string(data), "\x01j") {
				break // the command does not refer to the masked job
			}
			next, err := state.Apply(s, s.Index+1, 2, data)
			if err != nil && next.Log.Size() == s.Log.Size() {
				undone := *next
				undone.Index = s.Index
				if !reflect.DeepEqual(&undone, s) {
					t.Fatalf("refused (%v), and the state changed", err)
				}
				continue
			}
			if snap(t, s) != snaps[i] {
				t.Fatal("Apply changed its state")
			}
			if again := snap(t, next); snap(t, restore(t, again)) != again {
				t.Fatal("the state changes in a snapshot")
			}
		}
	})
}
