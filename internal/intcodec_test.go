package internal_test

import (
	"math"
	"testing"

	"choir.example/internal/encoding/intcodec"
)

func TestSizesAreQuartersOfOctaves(t *testing.T) {
	for e := int32(intcodec.FinestStep); e <= intcodec.CoarsestStep; e++ {
		size := intcodec.StepSize(e)
		if off := size/math.Exp2(float64(e)/intcodec.StepsPerOctave) - 1; math.Abs(off) > 2e-5 {
			t.Errorf("step %d has size %v", e, size)
		}
		if intcodec.StepAtMost(size) != e || intcodec.StepAtMost(size*1.18) != e ||
			intcodec.NearestStep(size*.93) != e ||
			intcodec.NearestStep(size*1.08) != e {
			t.Errorf("step %d is not found again", e)
		}
	}
	if intcodec.NearestStep(0) != intcodec.FinestStep ||
		intcodec.NearestStep(math.NaN()) != intcodec.FinestStep ||
		intcodec.NearestStep(math.Inf(1)) != intcodec.CoarsestStep {
		t.Error("sizes out of bounds give steps out of bounds")
	}
}

func TestCheck(t *testing.T) {
	for _, c := range []struct {
		before, next []int32
		ok           bool
	}{
		{nil, nil, true},
		{nil, []int32{intcodec.FinestStep, intcodec.CoarsestStep}, true},
		{nil, []int32{0, intcodec.FinestStep - 1}, false},
		{nil, []int32{intcodec.CoarsestStep + 1}, false},
		{[]int32{0, 0}, []int32{intcodec.MaxStepRise, -intcodec.MaxStepFall}, true},
		{[]int32{0}, []int32{intcodec.MaxStepRise + 1}, false},
		{[]int32{0}, []int32{-intcodec.MaxStepFall - 1}, false},
		{[]int32{0}, nil, false},
		{[]int32{0}, []int32{0, 0}, false},
	} {
		if err := intcodec.CheckStep(c.before, c.next); (err == nil) != c.ok {
			t.Errorf("%v after %v: %v", c.next, c.before, err)
		}
	}
}
