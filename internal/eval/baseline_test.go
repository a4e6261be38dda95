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

func TestBaseline(t *testing.T) {
	number, binary, classes := Baseline{}, NewBaseline(1), NewBaseline(3)
	for _, label := range []float64{0, 1, 0, 0} {
		number.Add(label - 7)
		binary.Add(label)
		classes.Add(2 * label)
	}
	checkClose(t, "mean", number.Mean(), -6.75, 0)
	checkClose(t, "majority", classes.Majority(), 3, 0)
	checkClose(t, "log odds", float64(binary.Logits(1)[0]), math.Log(1.5/3.5), 1e-7)
	for class, count := range []float64{3.5, .5, 1.5} {
		checkClose(t, "log prior", float64(classes.Logits(3)[class]), math.Log(count/4), 1e-7)
	}
}
