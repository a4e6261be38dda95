package tryout

import (
	"fmt"
	"math"
	"math/rand/v2"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/scorecard"
	"choir.example/internal/testutil/tier"
	"choir.example/model/task"
)

// scored distributes the rows to nodes, and returns the fleet and a scorer for single-output
// predictions.
func scored(t *testing.T, c Config) (*fleet, scorer) {
	t.Helper()
	f, err := loadFleet(c)
	if err != nil {
		t.Fatal(err)
	}
	d, err := f.data.WithInputs(schemas.InputsStandard)
	if err != nil {
		t.Fatal(err)
	}
	labelTask, err := task.For(d.Schema, d.Statistics)
	if err != nil {
		t.Fatal(err)
	}
	return f, scorer{scorecard.Scorer{Task: labelTask, Stats: d.Statistics, Outputs: 1}, d}
}

// sheetsOf evaluates a prediction function on each node.
func sheetsOf(
	f *fleet, s scorer, predict func(node int, row schemas.Row) float64,
) (all []scorecard.Scores) {
	for i := range f.evaluated {
		n := &f.evaluated[i]
		all = append(all, s.test(n, func(b scorecard.Batch, _, out []float32) {
			for k, row := range b.Rows {
				out[k] = float32(predict(i, row))
			}
		}))
	}
	return all
}

const ownersSchema = `{name: s, unit: row, label: y, columns: [
	{name: who, kind: id, min: 1, max: 9999, owner: true}, {name: x, kind: numeric, max: 1},
	{name: y, kind: boolean}]}`

// Over all rows together, predicting only each shop's base rate would give an AUC of 0.9.
func TestNoRowIsRankedAgainstAnotherNodes(t *testing.T) {
	t.Parallel()
	f, s := scored(t, chain(t, ownersSchema, "who,x,y", []int{200, 200}, func(shop, i int) string {
		return fmt.Sprintf("%d,0.5,%v", 1+i, i%10 == 0 == (shop == 0))
	}))
	rates := sheetsOf(f, s, func(node int, _ schemas.Row) float64 { return float64(4*node - 2) })
	if got := scorecard.Combine(s.Task, rates...); got.Primary() != .5 {
		t.Errorf("AUC %v", got)
	}
}

// Two predictors are equally good: each is the label plus its own noise, with one noise value per
// row owner. So 5 % of the intervals should exclude 0. If an owner's rows were treated as
// independent, half would.
func TestIntervalsHoldTheTruth(t *testing.T) {
	tier.Costly.Require(t)
	t.Parallel()
	for _, c := range []struct{ nodes, rows, ofOwner int }{{2, 1000, 1}, {40, 50, 1}, {2, 1000, 40}} {
		rows := make([]int, c.nodes)
		for i := range rows {
			rows[i] = c.rows
		}
		f, s := scored(t, chain(t, ownersSchema, "who,x,y", rows, func(shop, i int) string {
			who := (shop*c.rows + i) / c.ofOwner
			return fmt.Sprintf("%d,0.5,%v", 1+who, who%3 == 0)
		}))
		rng := rand.New(rand.NewPCG(1, 2))
		noisy := func() []scorecard.Scores {
			noise := map[float64]float64{}
			return sheetsOf(f, s, func(_ int, row schemas.Row) float64 {
				if noise[row[0]] == 0 {
					noise[row[0]] = rng.NormFloat64()
				}
				return row[2] + noise[row[0]]
			})
		}
		const tries = 300
		misses := 0
		for range tries {
			if g := s.gain(f.evaluated, noisy(), noisy()); g.ClearlyAbove() || g.ClearlyBelow() {
				misses++
			}
		}
		if misses < 5 || misses > 26 { // 15 ± three standard deviations
			t.Errorf("%+v: %d of %d intervals miss 0", c, misses, tries)
		}
	}
}

// One model's errors alternate between 1 and 3, and the other's are always 3, so the RMSEs are √5
// and 3. Each squared error is 4 from the mean, so with 60 rows the RMSE's standard error is
// 4/√59/(2√5). The t distribution has 59 degrees of freedom.
func TestTheIntervalOfAnRMSE(t *testing.T) {
	t.Parallel()
	f, s := scored(t, parcels(t, 300, func(kg float64, _ int) float64 { return kg }))
	off := func(by func() float64) []scorecard.Scores {
		return sheetsOf(f, s, func(_ int, row schemas.Row) float64 {
			return float64(s.OutputsFor(row[1] + by())[0])
		})
	}
	turn := 3.0
	g := s.gain(f.evaluated, off(func() float64 { turn = 4 - turn; return turn }),
		off(func() float64 { return 3 }))
	margin := 2.001 * 4 / math.Sqrt(59) / (2 * math.Sqrt(5))
	if len(f.data.TestRows) != 60 || math.Abs(g.Value-(3-math.Sqrt(5))) > 1e-3 ||
		math.Abs(*g.High-g.Value-margin) > 1e-3 {
		t.Errorf("%d rows: %v, %s; want ± %.4f", len(f.data.TestRows), g, g.Interval(), margin)
	}
}
