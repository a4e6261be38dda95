package state

import (
	"slices"
	"testing"

	"choir.example/internal/job/shadow"
	choirv1 "choir.example/proto/choir/v1"
)

// The shadows are 1, 2, 1 again, 3 and 4. A coordinator may be ahead of the node's task.
func TestDifferencesBetweenShadows(t *testing.T) {
	s := Shadow{Blob: Digest{4}}
	for i, from := range []byte{1, 2, 1, 3} {
		s.Chain = append(s.Chain, Difference{From: Digest{from}, Blob: Digest{'a' + byte(i)}})
	}
	for _, c := range []struct {
		from, to byte
		want     string
	}{{3, 4, "d"}, {1, 4, "cd"}, {2, 4, "bcd"}, {2, 3, "bc"}, {1, 2, "a"}, {3, 2, ""}, {4, 4, ""},
		{9, 4, ""}, {1, 9, ""}} {
		got := ""
		for _, d := range s.Between(Digest{c.from}, Digest{c.to}) {
			got += string(d.Blob[:1])
		}
		if got != c.want {
			t.Errorf("%q, want %+v", got, c)
		}
	}
}

func TestChainOfTinyDifferencesIsBounded(t *testing.T) {
	var chain []Difference
	for i := range 3 * shadow.MaxChain {
		chain = smallerThanFile(append(chain, Difference{From: Digest{byte(i)}, Bytes: 9}), 1<<30)
	}
	if len(chain) != shadow.MaxChain || chain[len(chain)-1].From != (Digest{127}) {
		t.Errorf("%d differences", len(chain))
	}
}

func TestDerivedShadowKeepsWhatRebuildsIt(t *testing.T) {
	j := &Job{}
	advance := func(version byte, derived bool) error {
		r := &Round{Kind: choirv1.RoundKind_ROUND_KIND_TRAIN, Model: Digest{99}, Shadow: j.Shadow.Blob}
		file := Digest{version}
		patch := Digest{'a' + version}
		return j.advanceShadow(r, &choirv1.Shadow{Blob: file[:], Bytes: 100, Difference: patch[:],
			DifferenceBytes: 40, Derived: derived})
	}
	for i, step := range []struct {
		derived  bool
		required []Digest // nil if the step is refused
	}{
		{true, nil}, // the round's exact model is not kept
		{false, []Digest{{2}}},
		{true, []Digest{{2}, {'d'}}},
		{true, []Digest{{2}, {'d'}, {'e'}}},
		{true, nil}, // Chain holds only two patches
		{false, []Digest{{6}}},
	} {
		err := advance(byte(i+1), step.derived)
		if (err != nil) != (step.required == nil) ||
			err == nil && !slices.Equal(j.Shadow.Required(), step.required) {
			t.Errorf("step %d requires %v: %v", i, j.Shadow.Required(), err)
		}
	}
}
