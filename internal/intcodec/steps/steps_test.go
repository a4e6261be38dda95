package steps

import (
	"math"
	"testing"
)

func TestSizesAreQuartersOfOctaves(t *testing.T) {
	for e := int32(Finest); e <= Coarsest; e++ {
		size := Size(e)
		if off := size/math.Exp2(float64(e)/Octave) - 1; math.Abs(off) > 2e-5 {
			t.Errorf("step %d has size %v", e, size)
		}
		if AtMost(size) != e || AtMost(size*1.18) != e || Nearest(size*.93) != e ||
			Nearest(size*1.08) != e {
			t.Errorf("step %d is not found again", e)
		}
	}
	if Nearest(0) != Finest || Nearest(math.NaN()) != Finest || Nearest(math.Inf(1)) != Coarsest {
		t.Error("sizes out of bounds give steps out of bounds")
	}
}

func TestCheck(t *testing.T) {
	for _, c := range []struct {
		before, next []int32
		ok           bool
	}{
		{nil, nil, true},
		{nil, []int32{Finest, Coarsest}, true},
		{nil, []int32{0, Finest - 1}, false},
		{nil, []int32{Coarsest + 1}, false},
		{[]int32{0, 0}, []int32{MostRise, -MostFall}, true},
		{[]int32{0}, []int32{MostRise + 1}, false},
		{[]int32{0}, []int32{-MostFall - 1}, false},
		{[]int32{0}, nil, false},
		{[]int32{0}, []int32{0, 0}, false},
	} {
		if err := Check(c.before, c.next); (err == nil) != c.ok {
			t.Errorf("%v after %v: %v", c.next, c.before, err)
		}
	}
}
