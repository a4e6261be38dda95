package trainermetrics

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
)

func TestMeansAreWeightedByExamples(t *testing.T) {
	a, _ := Of(map[string]any{"x": -1.5, "large": 9e11}, "", 1)
	b, _ := Of(map[string]any{"x": 2.5, "small": 1e-6}, "", 3)
	var got []int64
	for _, m := range Accumulate(a, b, 1) {
		got = append(got, m.Millionths())
	}
	if want := []int64{9e17, 1, 1_500_000}; !slices.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
	if back := Accumulate(Accumulate(a, b, 1), b, -1); !slices.Equal(back, a) {
		t.Errorf("taken out again: %v", back)
	}
}

func TestTheLargestSumFits(t *testing.T) {
	sum, _ := Of(map[string]any{"x": -999_999_999_999.0}, TrainingPrefix, math.MaxInt32)
	want := sum[0].Millionths()
	for range 16 {
		sum = Accumulate(sum, sum, 1)
	}
	if err := Check(sum, 1<<16); err != nil || sum[0].Millionths() != want || want > -9e17 {
		t.Errorf("%v, %v", sum, err)
	}
}

func numbered(prefix string, n int) map[string]any {
	all := map[string]any{}
	for i := range n {
		all[fmt.Sprint(prefix, i)] = float64(i)
	}
	return all
}

func TestOfDropsWhatIsBeyondTheLimits(t *testing.T) {
	bad := map[string]any{"": 1.0, "a\x1b": 1.0, strings.Repeat("a", 41): 1.0, "train.x": 1.0,
		"text": "1", "nan": math.NaN(), "huge": -1e12, "null": nil}
	if list, dropped := Of(bad, "", 1); list != nil || len(dropped) != len(bad) {
		t.Errorf("kept %v", list)
	}
	if list, dropped := Of(numbered("m", 40), "", 1); len(list) != MaxInReply || len(dropped) != 8 {
		t.Errorf("kept %d, dropped %v", len(list), dropped)
	}
}

func TestAFullSumIsTheSameInAnyOrder(t *testing.T) {
	var forward, backward []Metric
	of := func(node int) []Metric {
		list, _ := Of(numbered(fmt.Sprint(node%10, "-"), MaxInReply), "", node+1)
		return list
	}
	for i := range 20 {
		forward, backward = Accumulate(forward, of(i), 1), Accumulate(backward, of(19-i), 1)
	}
	if len(forward) != MaxInSum || !slices.Equal(forward, backward) || Check(forward, 20) != nil {
		t.Errorf("%v and %v", forward, backward)
	}
}

func TestCheckRefuses(t *testing.T) {
	good := Metric{"a", 1, 2, [3]int64{}}
	for _, list := range [][]Metric{
		{good, good}, {{"b", 1, 2, good.Digits}, good}, {{"a\n", 1, 2, good.Digits}},
		{{"a", 2, 2, good.Digits}}, {{"a", 0, 0, good.Digits}}, {{"a", 1, 0, good.Digits}},
		{{"a", 1, 1<<20 + 1, good.Digits}}, {{"a", 1, 2, [3]int64{2: -2*digitBase - 1}}},
		{{"a", 1, 2, [3]int64{2*digitBase + 1}}},
	} {
		if Check(list, 1) == nil {
			t.Errorf("%v passes", list)
		}
	}
}
