package review

import (
	"math/rand/v2"
	"testing"

	"choir.example/internal/eval"
)

// Ten nodes share the chance effect of each of 14 validation days, with 15 rows each.
func TestUnusualDaysAreNoDrift(t *testing.T) {
	const nodes, days, rows, trials = 10, 14, 15, 200
	rng := rand.New(rand.NewPCG(1, 2))
	changes := func(shiftedDays int) (found int) {
		for range trials {
			var effects [days]float64 // newest first
			for age := range effects {
				effects[age] = 5 * rng.NormFloat64()
				if age < shiftedDays {
					effects[age] += 40
				}
			}
			sum := make([]eval.Moments, Bands)
			for range nodes {
				var ages [Bands]eval.Sample
				losses, bands := eval.ByPeriod{}, map[int]int{}
				for i := range days * rows {
					age, miss := i/rows, effects[i/rows]+2*rng.NormFloat64()
					ages[age].Add(miss * miss)
					losses.Add(-age, miss*miss)
					bands[-age] = age
				}
				CountPeriods(&ages, losses, bands)
				for band, s := range ages {
					sum[band] = sum[band].Plus(
						eval.Moments{Count: s.Count, Sum: int64(s.Sum * eval.Grid),
							Squares: int64(s.Squares * eval.Grid)})
				}
			}
			p := Past{ByPeriod: true}
			p.Review = &Review{Nodes: nodes, Models: []Model{{Ages: sum}}}
			if p.lastChangePoint() < Bands-1 {
				found++
			}
		}
		return found
	}
	steady, holiday, drift := changes(0), changes(1), changes(2)
	t.Log(steady, holiday, drift)
	if max(steady, holiday) > trials/20 || drift < trials*9/10 {
		t.Errorf("found %d changes without any, %d for one unusual day, and %d of %d lasting ones",
			steady, holiday, drift, trials)
	}
}
