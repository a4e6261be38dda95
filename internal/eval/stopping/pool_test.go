package stopping

import (
	"math/rand/v2"
	"reflect"
	"testing"

	"choir.example/model/task"
)

func TestPoolsWeighRoundsByTheirRows(t *testing.T) {
	rule := Rule{Pooled: true}
	curve := []Point{{Round: 1, Examples: 750, Loss: 100, Values: []int64{8}}, {Round: 2},
		{Round: 3, Examples: 250, Loss: 500, Values: []int64{task.Unknown}},
		{Round: 4, Examples: 999, Loss: 1, Values: []int64{9}}}
	want := []Point{{Round: 3, Examples: 1000, Loss: 200, Values: []int64{8}}}
	if got := rule.Pools(curve); !reflect.DeepEqual(got, want) {
		t.Errorf("pools %+v", got)
	}
	for n := range len(curve) + 1 {
		if _, complete := rule.Latest(curve[:n]); complete != (n == 3) {
			t.Errorf("after %d rounds, complete is %t", n, complete)
		}
	}
}

// The loss falls by 0.0002 per round for 800 rounds, and has the noise of 40 rows.
func TestPooledRuleStopsOnAPlateauAndNotOnNoise(t *testing.T) {
	for seed := range uint64(2) {
		end := func(pooled bool) int {
			rule, rng := Rule{Patience: 10, MinGain: 1000, Pooled: pooled}, rand.New(rand.NewPCG(seed, 0))
			var curve []Point
			for n := int64(0); n < 3000 && !rule.Ends(task.ForClasses(2), curve, 0); n++ {
				loss := 500_000 - 200*min(n, 800) + int64(80_000*rng.NormFloat64())
				curve = append(curve, Point{Nodes: n, Examples: 40, Loss: loss, Values: []int64{1e6 - loss}})
			}
			return len(curve)
		}
		if single, pooled := end(false), end(true); single > 100 || pooled < 800 || pooled == 3000 {
			t.Errorf("seed %d: stopped after %d rounds, and after %d with pools", seed, single, pooled)
		}
	}
}

func TestEarlierModelMustBeClearlyBetter(t *testing.T) {
	for rows, want := range map[int64]bool{0: false, 200: false, 2000: true} {
		best, last := Point{Examples: rows, Loss: 270_000}, Point{Examples: rows, Loss: 300_000}
		if got := (Rule{Pooled: true}).Replaces(task.ForClasses(2), best, last); got != want {
			t.Errorf("%d rows: %t", rows, got)
		}
	}
}
