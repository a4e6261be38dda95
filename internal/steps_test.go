package internal_test

import (
	"math"
	"testing"

	"choir.example/internal/intcodec/steps"
)

func TestSizesAreQuartersOfOctaves(t *testing.T) {
	for e := int32(steps.Finest); e <= steps.Coarsest; e++ {
		size := steps.Size(e)
		if off := size/math.Exp2(float64(e)/steps.Octave) - 1; math.Abs(off) > 2e-5 {
			t.Errorf("step %d has size %v", e, size)
		}
		if steps.AtMost(size) != e || steps.AtMost(size*1.18) != e || steps.Nearest(size*.93) != e ||
			steps.Nearest(size*1.08) != e {
			t.Errorf("step %d is not found again", e)
		}
	}
	if steps.Nearest(0) != steps.Finest || steps.Nearest(math.NaN()) != steps.Finest || steps.Nearest(math.Inf(1)) != steps.Coarsest {
		t.Error("sizes out of bounds give steps out of bounds")
	}
}

func TestCheck(t *testing.T) {
	for _, c := range []struct {
		before, next []int32
		ok           bool
	}{
		{nil, nil, true},
		{nil, []int32{steps.Finest, steps.Coarsest}, true},
		{nil, []int32{0, steps.Finest - 1}, false},
		{nil, []int32{steps.Coarsest + 1}, false},
		{[]int32{0, 0}, []int32{steps.MostRise, -steps.MostFall}, true},
		{[]int32{0}, []int32{steps.MostRise + 1}, false},
		{[]int32{0}, []int32{-steps.MostFall - 1}, false},
		{[]int32{0}, nil, false},
		{[]int32{0}, []int32{0, 0}, false},
	} {
		if err := steps.Check(c.before, c.next); (err == nil) != c.ok {
			t.Errorf("%v after %v: %v", c.next, c.before, err)
		}
	}
}
