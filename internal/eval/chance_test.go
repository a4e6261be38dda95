package eval

import (
	"math"
	"testing"
)

func TestChance(t *testing.T) {
	even := ChanceOf([]float32{0, 1, 2, 3}, 4)
	if even.Accuracy != .25 || math.Abs(even.Loss-math.Log(4)) > 1e-12 {
		t.Errorf("four classes by chance: %+v, want .25 and ln 4", even)
	}
	rare := ChanceOf([]float32{0, 0, 0, 1}, 1)
	if rare.Accuracy != .75 || math.Abs(rare.Loss-.5623) > 1e-4 {
		t.Errorf("one in four by chance: %+v, want .75 and .5623", rare)
	}
	poor, good := .51, .8
	for _, c := range []struct {
		what           string
		chance         Chance
		accuracy, loss float64
		auc            *float64
		beaten         bool
	}{
		{"a model as it began", even, .26, 1.385, nil, false},
		{"one that is often right, and too sure", even, .6, 3, nil, true},
		{"one that knows a little", even, .3, 1.3, nil, true},
		{"one that always says no", rare, .75, .562, &poor, false},
		{"one that says no, and ranks well", rare, .75, .6, &good, true},
		{"any, for one class", ChanceOf([]float32{1, 1}, 1), 1, .1, nil, true},
	} {
		if got := c.chance.Beaten(c.accuracy, c.loss, c.auc); got != c.beaten {
			t.Errorf("%s: beats chance %v, want %v", c.what, got, c.beaten)
		}
	}
}
