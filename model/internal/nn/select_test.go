package nn

import "testing"

// Two select layers read the same layer, so the second must add to the gradient that the first
// wrote.
func TestSelectGradient(t *testing.T) {
	s := Spec{[]int{3}, []LayerSpec{{Name: "all", Kind: "dense", Units: 6},
		{Name: "a", Kind: "select", Spans: [][]int{{0, 1}, {2, 4}}},
		{Name: "b", Kind: "select", From: []string{"all"}, Spans: [][]int{{3, 5}}},
		{Kind: "concat", From: []string{"a", "b"}}, {Kind: "dense", Units: 2}}, "squared"}
	checkGradient(t, s, reals(3*5), reals(2*5))
}

func TestSelectRefusesBadSpans(t *testing.T) {
	for _, spans := range [][][]int{nil, {{-1, 1}}, {{1, 1}}, {{0, 4}}, {{0, 2}, {1, 3}}, {{1}}} {
		s := Spec{[]int{3}, []LayerSpec{{Kind: "select", Spans: spans}, {Kind: "dense", Units: 1}},
			"squared"}
		if _, err := s.Compile(); err == nil {
			t.Errorf("spans %v compile", spans)
		}
	}
}
