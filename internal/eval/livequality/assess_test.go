package livequality

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/model/task"
	choirv1 "choir.example/proto/choir/v1"
)

// world generates the score of a node's rows on a day. If broken is true, the model no longer
// predicts the label.
type world struct {
	metric *choirv1.Figure
	draw   func(rng *rand.Rand, node, day, rows int, broken bool) Score
}

func errorsOf(noise func(rng *rand.Rand, day int) float64) world {
	return world{&choirv1.Figure{Key: "rmse", Title: "RMSE", Lower: true},
		func(rng *rand.Rand, node, day, rows int, broken bool) Score {
			var sum float64
			for range rows {
				off := noise(rng, day) * float64(1+node%4)
				if broken {
					off += 6 * float64(1+node%4)
				}
				sum += off * off
			}
			return Score{Rows: int64(rows), Weight: float64(rows), Sum: sum}
		}}
}

var worlds = map[string]world{
	"normal errors": errorsOf(func(rng *rand.Rand, _ int) float64 { return rng.NormFloat64() }),
	"a long tail": errorsOf(func(rng *rand.Rand, _ int) float64 {
		return (math.Exp(rng.NormFloat64()) - 1.65) / 2.16
	}),
	"busy Saturdays": errorsOf(func(rng *rand.Rand, day int) float64 {
		return rng.NormFloat64() * []float64{1, 1, 1, 1, 1.1, 1.4, 1}[day%7]
	}),
	"AUC": {&choirv1.Figure{Key: "auc", Title: "AUC"},
		func(rng *rand.Rand, _, _, rows int, broken bool) Score {
			out, y := make([]float32, rows), make([]float32, rows)
			for i := range y {
				z := 1.5*rng.NormFloat64() - 1.5
				if rng.Float64() < model.Probability(float32(z)) {
					y[i] = 1
				}
				out[i] = float32(z)
				if broken {
					out[i] = float32(rng.NormFloat64())
				}
			}
			e := task.ForClasses(1).Measure(out, y)
			return ScoreOf(task.ForClasses(1), &e)
		}},
	"accuracy": {&choirv1.Figure{Key: "accuracy", Title: "accuracy"},
		func(rng *rand.Rand, node, _, rows int, broken bool) Score {
			s, right := Score{Rows: int64(rows), Weight: float64(rows), Sum: 0}, .97-.05*float64(node%4)
			if broken {
				right -= .3
			}
			for range rows {
				if rng.Float64() < right {
					s.Sum++
				}
			}
			return s
		}},
}

// play calls see with the degradations detected on each day. Nodes have 20 to 200 rows a day.
func (w world) play(
	seed uint64, nodes, days int, broken func(node, day int) bool, see func(int, []Degradation),
) {
	rng := rand.New(rand.NewPCG(seed, 1))
	told, pending := make([]NodeReport, nodes), make([]Score, nodes)
	for i := range told {
		told[i] = NodeReport{Node: fmt.Sprint(i),
			Condition: &choirv1.ModelCondition{Metric: w.metric.Key}}
	}
	for day := range days {
		for i := range told {
			rows := []int{200, 100, 60, 20}[i%7%4]
			pending[i] = pending[i].Plus(w.draw(rng, i, day, rows, broken(i, day)))
			if pending[i].Sufficient() {
				AddPoint(told[i].Condition, uint32(day), pending[i])
				told[i].Condition, pending[i] = sanitizeModel(told[i].Condition), Score{}
			}
		}
		see(day, Assess(w.metric, false, uint32(day+1), told).Degradations)
	}
}

func TestASteadyYearRaisesFewAlarms(t *testing.T) {
	tier.Soak.Require(t)
	for name, w := range worlds {
		for _, nodes := range []int{3, 50} {
			var counts []int
			for seed := range uint64(tier.Soak.Size(1, 3)) {
				alarms, before := 0, false
				never := func(int, int) bool { return false }
				w.play(seed, nodes, 365, never, func(_ int, falls []Degradation) {
					if len(falls) > 0 && !before {
						alarms++
					}
					before = len(falls) > 0
				})
				counts = append(counts, alarms)
			}
			t.Logf("%s, %d nodes: %v", name, nodes, counts)
			if slices.Max(counts) > 2 {
				t.Errorf("%s, %d nodes: false alarms by seed: %v", name, nodes, counts)
			}
		}
	}
}

func TestAFallIsNamedWhileItLasts(t *testing.T) {
	tier.Long.Require(t)
	const from, to = 30, 50
	for name, w := range worlds {
		for _, c := range []struct {
			nodes int
			only  []string
		}{{3, nil}, {20, []string{"0"}}} {
			broken := func(node, day int) bool {
				return day >= from && day < to && (c.only == nil || node == 0)
			}
			w.play(1, c.nodes, to+5, broken, func(day int, falls []Degradation) {
				switch {
				case day >= from+2 && day < to &&
					(len(falls) != 1 || falls[0].Fleet != (c.only == nil) ||
						!slices.Contains(falls[0].Nodes, "0") ||
						c.only != nil && !slices.Equal(falls[0].Nodes, c.only)),
					// the first Saturday may raise an alert, so skip the first week
					(day >= 7 && day < from || day > to+2) && len(falls) > 0:
					t.Errorf("%s, %d nodes, day %d: %v", name, c.nodes, day, falls)
				}
			})
		}
	}
}

func TestAModelThatWasNeverGood(t *testing.T) {
	assess := func(value float64, today uint32) Assessment {
		m := &choirv1.ModelCondition{Metric: "auc"}
		for day := range uint32(3) {
			s := NewScore("auc", value, 1234, 199)
			AddPoint(m, 100+day, s)
			AddCard(m, s.card(pairs{{value}, {.5}}...).Card, false)
		}
		return Assess(&choirv1.Figure{Key: "auc", Title: "AUC"}, false, today,
			[]NodeReport{{Node: "a", Condition: m}, {Node: "old"}})
	}
	a := assess(.5112, 103)
	if a.Degradations != nil || a.Scorecard.Verdict != "not_better" ||
		a.Rows != 3600 || a.Nodes != 1 || a.Live.Millionths != 510_000 || len(a.Curve) != 3 {
		t.Errorf("%+v", a)
	}
	if a := assess(.75, 103); a.Scorecard.Verdict != "better" {
		t.Errorf("AUC .75 within nodes: %v", a.Scorecard)
	}
	if a := assess(.55, 120); a.Degradations != nil || a.Live != nil || len(a.Curve) != 3 {
		t.Errorf("old figures: %+v", a)
	}
}

func TestCleanDropsWhatCannotBe(t *testing.T) {
	nan := float32(math.NaN())
	c := &choirv1.Condition{Models: []*choirv1.ModelCondition{nil, {Model: "m\x1b", Metric: "auc",
		Days: []uint32{5, 5, 6, 7, 8, 9, 10}, Rows: []uint32{50, 50, 49, 50, 50, 50},
		Weights: []uint32{9, 9, 9, 0, 9, 9}, Values: []float32{.5, .5, .5, .5, nan, 2}}}}
	if m := Sanitize(c).Models[1]; m.Model != "m" || !slices.Equal(m.Days, []uint32{5}) {
		t.Errorf("%v", m)
	}
	c.Withheld = "its rows are protected"
	if got := Sanitize(c); got.Models != nil {
		t.Errorf("%v", got)
	}
}

func TestOverdueTables(t *testing.T) {
	friday := time.Date(2027, 1, 8, 22, 0, 0, 0, time.UTC)
	for _, c := range []struct {
		usual, after uint32 // hours
		want         bool
	}{{24, 80, false}, {24, 85, true}, {72, 85, true}, {168, 170, false},
		{168, 181, true}, {0, 99, false}, {24, 999, false}} {
		table := &choirv1.TableCondition{ArrivedMs: friday.UnixMilli(), UsualGapHours: c.usual}
		if IsOverdue(table, friday.Add(time.Duration(c.after)*time.Hour)) != c.want {
			t.Errorf("%+v", c)
		}
	}
}
