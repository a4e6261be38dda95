package partition

import (
	"math"
	"strings"
	"testing"
)

// For q ~ Dir(α·p) over 10 balanced labels, the expected value of Σq² is (α/10 + 1) / (α + 1).
func TestDirichletEqual(t *testing.T) {
	x := Examples{Labels: make([]int32, 50_050), Classes: 11} // the last class has no examples
	for i := range x.Labels {
		x.Labels[i] = int32(i % 10)
	}
	for _, alpha := range []float64{.001, .01, 1, 10, 1000} {
		squares, seen := 0.0, map[int32]bool{}
		s := Settings{Kind: "dirichlet-equal", Nodes: 100, Alpha: alpha}
		for _, part := range divide(t, s, x, 1) {
			if len(part) != 500 && len(part) != 501 {
				t.Fatalf("alpha %v: a node has %d examples", alpha, len(part))
			}
			var shares [10]float64
			for _, e := range part {
				shares[x.Labels[e]] += 1 / float64(len(part))
				seen[e] = true
			}
			for _, q := range shares {
				squares += q * q / 100
			}
		}
		want := (alpha/10 + 1) / (alpha + 1)
		if math.Abs(squares/want-1) > .2 || len(seen) != len(x.Labels) {
			t.Errorf("alpha %v: Σq² is %v, want %v; %d examples used", alpha, squares, want, len(seen))
		}
	}
	x.Labels = x.Labels[:1000]
	_, err := Divide(dirichlet{Alpha: .01}, x, 100, 1)
	if err == nil || !strings.Contains(err.Error(), "use kind dirichlet-equal") {
		t.Errorf("the refusal is %v", err)
	}
}
