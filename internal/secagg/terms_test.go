package secagg

import (
	"slices"
	"testing"
)

func TestTheThresholdIsTheLeastThatIsSafe(t *testing.T) {
	for n, want := range map[int]int{3: 3, 4: 3, 5: 4, 6: 4, 9: 6, 10: 6, 50: 26, 64: 33} {
		if got := usual.Threshold(n); got != want {
			t.Errorf("%d nodes: %d, want %d", n, got, want)
		}
	}
	for n := range MaxGroup + 1 {
		for h := 2; h < 10; h++ {
			for c := range 10 {
				safe := func(t int) bool { return 2*t-n > c && t-c >= h && t >= MinGroup }
				if got := (Terms{h, c}).Threshold(n); !safe(got) || safe(got-1) {
					t.Fatalf("n %d, hide_among %d, colluders %d: %d", n, h, c, got)
				}
			}
		}
	}
}

func TestEvaluationsAreSummedOnlyIfAnySurvivorsHideThem(t *testing.T) {
	g := &Group{Terms: usual, Members: make([]Member, 6)} // t = 4, of which 3 must have evaluated
	for i := range g.Members {
		g.Members[i] = Member{Weight: uint64(10 + i), Evaluated: i >= 2}
	}
	if g.Evaluates(g.all()) || !g.Evaluates(g.all().without(0)) || g.Evaluates(setOf(0, 1, 2, 3)) {
		t.Error("one sharer without validation rows is safe, and two are not")
	}
	if got := g.Weights(setOf(1, 4, 40)); !slices.Equal(got, []uint64{11, 14}) {
		t.Errorf("weights %v", got)
	}
}

func TestFewerSharesThanTheThresholdMissTheSeed(t *testing.T) {
	r := newRound(t, 5, usual) // t = 4
	s := newSpy(r, setOf(1, 2, 4))
	if s.seed(0, ownSeed) != nil || s.seed(0, pairSeed) != nil {
		t.Error("three shares gave a seed")
	}
	if s = newSpy(r, setOf(1, 2, 3, 4)); s.seed(0, ownSeed) == nil || s.seed(0, pairSeed) == nil {
		t.Error("four shares gave no seed")
	}
}
