package eval

import (
	"math"
	"slices"
	"testing"
)

func equallyWeighted(values ...float64) (rows []RowScore) {
	for _, v := range values {
		rows = append(rows, RowScore{Value: v, Weight: 1})
	}
	return rows
}

// The expected margins are t.ppf(0.975, n-1) · sem from scipy.stats, computed on the rows'
// differences and on the means of five pairs.
func TestClusteredIntervalMatchesSciPy(t *testing.T) {
	a := equallyWeighted(1, 1, 1, 0, 1, 1, 1, 0, 0, 1)
	b := equallyWeighted(0, 0, 1, 0, 0, 0, 1, 0, 1, 1)
	const ofRows, ofPairs = .4828291119331837, .832933531559338
	pairs := []int32{0, 0, 1, 1, 2, 2, 3, 3, 4, 4}
	cancelling := []int32{0, 1, 0, 1, 2, 3, 3, 4, 2, 4}
	halves := []int32{0, 0, 1, 1, 0, 0, 1, 1, 1, 1}
	for name, c := range map[string]struct {
		clusterings [][]int32
		want        float64
	}{
		"independent rows":  {nil, ofRows},
		"correlated pairs":  {[][]int32{pairs}, ofPairs},
		"the widest counts": {[][]int32{pairs, cancelling}, ofPairs},
		"never narrower":    {[][]int32{cancelling}, ofRows},
		"too few clusters":  {[][]int32{halves}, ofRows},
	} {
		margin, _ := ClusteredInterval{PlainMean, .95, 5}.Margin(a, b, c.clusterings...)
		checkClose(t, name, margin, c.want, 1e-9)
	}
	if _, ok := (ClusteredInterval{PlainMean, .95, 11}).Margin(a, b); ok {
		t.Error("ten rows give an interval that needs eleven")
	}
}

// The squared errors have mean 5 and standard error 4/√3. Taking the square root divides the
// standard error by 2√5.
func TestIntervalOfAnRMSE(t *testing.T) {
	margin, _ := ClusteredInterval{RootMean, .95, 2}.Margin(equallyWeighted(1, 9, 1, 9),
		equallyWeighted(0, 0, 0, 0))
	checkClose(t, "margin", margin, 3.182446305284263*4/math.Sqrt(3)/(2*math.Sqrt(5)), 1e-9)
}

// The expected margin is from DeLong's variance over all pairs, with three degrees of freedom.
func TestIntervalOfAnAUC(t *testing.T) {
	a := Placements(logitsOf(probabilities), labels)
	b := Placements(logitsOf([]float32{.6, .7, .2, .9, .5, .4, .1, .3}), labels)
	want := []RowScore{{1, 1, true}, {.375, 1, false}, {.875, 1, true}, {.75, 1, true},
		{.75, 1, false}, {.375, 1, true}, {.875, 1, false}, {1, 1, false}}
	if !slices.Equal(a, want) {
		t.Errorf("placements %v, want %v", a, want)
	}
	margin, _ := ClusteredInterval{MeanPlacement, .95, 4}.Margin(a, b)
	checkClose(t, "margin", margin, .6890198366389044, 1e-9)
	if _, ok := (ClusteredInterval{MeanPlacement, .95, 5}).Margin(a, b); ok {
		t.Error("four rows of each class give an interval that needs five")
	}
	if one := Placements([]float32{1, 2}, []float32{1, 1}); !slices.Equal(one, []RowScore{{}, {}}) {
		t.Errorf("rows of one class count: %v", one)
	}
}
