package forecast

import (
	"fmt"
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"gonum.org/v1/gonum/stat/distuv"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/totals"
	"choir.example/model"
)

const horizon = 14

var monday = time.Date(2024, 1, 1, 0, 0, 0, 0, time.UTC)

// shop has generated daily sales. Its table ends one horizon before they do.
type shop struct {
	sold   [][]float64 // by item and day
	days   int
	model  *model.Model
	recipe *totals.Recipe
	table  *totals.Table
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func poisson(rng *rand.Rand, mean float64) float64 {
	return distuv.Poisson{Lambda: mean, Src: rng}.Rand()
}

func newShop(t *testing.T, items, days int, sales func(rng *rand.Rand, item, day int) float64) *shop {
	t.Helper()
	job := &schemas.Schema{Name: "lines", Unit: "line", Label: "n",
		History: &schemas.History{By: []string{"item"}, Step: "1d", Horizon: "14d", Totals: true},
		Columns: []schemas.Column{{Name: "at", Kind: schemas.Time, Zone: "UTC"},
			{Name: "item", Entity: true},
			{Name: "n", Kind: schemas.Numeric, Max: 1e6}}}
	job.Complete()
	must(t, job.Validate())
	job = job.WithoutKeys()
	s := &shop{sold: make([][]float64, items), days: days, recipe: totals.NewRecipe(job)}
	rng := rand.New(rand.NewPCG(1, 2))
	var lines []schemas.Row
	for item := range items {
		for day := range days + horizon {
			s.sold[item] = append(s.sold[item], sales(rng, item, day))
		}
		for day, n := range s.sold[item][:days] {
			row := schemas.NewTerms(&schemas.Schema{}, job).Convert(nil)
			for i, text := range []string{monday.AddDate(0, 0, day).Format(time.DateOnly),
				fmt.Sprintf("i%04d", item), fmt.Sprint(n)} {
				from, to := job.Place(job.Columns[i].Name)
				must(t, schemas.FromText(&job.Columns[i], text, row[from:to]))
			}
			lines = append(lines, row)
		}
	}
	s.table = totals.Of(job, monday.AddDate(9, 0, 0), lines)
	network, err := model.Spec{Input: []int{job.Features()}, Loss: "squared",
		Layers: []model.LayerSpec{{Kind: "dense", Units: 1}}}.Compile()
	must(t, err)
	s.model = &model.Model{Network: network, Schema: job}
	s.model.Statistics, err = schemas.NewStatistics(job,
		schemas.Collect(job, s.recipe.Examples(s.table)))
	must(t, err)
	return s
}

// rule is a model that computes its forecast from the smoothed one.
type rule struct {
	*shop
	of func(level float64) float64
}

func (r rule) Predict(x, outputs []float32) {
	column, width := r.recipe.ScaleColumn()-1, r.model.Network.Inputs()
	input := width - (len(r.model.Schema.Columns) - column)
	shift, scale := r.model.Statistics.Standardisation(column)
	for i := range outputs {
		outputs[i] = releaseOf(r.model).output(r.of(float64(x[i*width+input])/scale + shift))
	}
}

func noCorrection(level float64) float64 { return level }

// served is one item's forecast.
type served struct {
	rows   []schemas.Row
	values []float64
	sold   []float64
}

// serve forecasts the horizon with a model that follows the given rule.
func (s *shop) serve(of func(level float64) float64) (*Mix, []served) {
	origin := s.table.End() - 1
	mix := New(s.model, rule{s, of}, s.table, origin)
	var all []served
	for _, series := range s.table.Active(origin) {
		var item int
		_, _ = fmt.Sscanf(series.Names[0], "i%d", &item)
		one := served{rows: s.recipe.NewGrid(s.table, horizon).Rows(series), sold: s.sold[item][s.days:]}
		s.recipe.Complete(s.table, one.rows)
		x, outputs := make([]float32, horizon*s.model.Network.Inputs()), make([]float32, horizon)
		s.model.Statistics.RowFeatures(one.rows, x)
		rule{s, of}.Predict(x, outputs)
		mix.Adjust(one.rows, outputs)
		for _, y := range outputs {
			one.values = append(one.values, s.model.Statistics.Value(y))
		}
		all = append(all, one)
	}
	return mix, all
}

// rmse compares the sales with the mix, or with another forecast by item and lead.
func rmse(all []served, other func(item, i int) float64) float64 {
	var squares float64
	for item, one := range all {
		for i, value := range one.values {
			if other != nil {
				value = other(item, i)
			}
			squares += (value - one.sold[i]) * (value - one.sold[i])
		}
	}
	return math.Sqrt(squares / float64(horizon*len(all)))
}

func steady(rng *rand.Rand, item, _ int) float64 { return poisson(rng, float64(5+item%20)) }

func TestWeightsFollowTheErrors(t *testing.T) {
	s := newShop(t, 60, 120, steady)
	mix, all := s.serve(func(level float64) float64 { return 1.5 * level })
	truth := rmse(all, func(item, _ int) float64 { return float64(5 + item%20) })
	w := mix.Weights()
	if got := rmse(all, nil); w.Model > .1 || got > 1.05*truth {
		t.Errorf("a model that is 50 %% too high: %v; RMSE %.2f, at best %.2f", w, got, truth)
	}
	if sum := w.Model + w.Smoothing + w.Average; w.LastYear != 0 || math.Abs(sum-1) > 1e-9 {
		t.Errorf("a young shop has the weights %+v", w)
	}
	growing := newShop(t, 60, 120, func(rng *rand.Rand, _, day int) float64 {
		return poisson(rng, 20*math.Exp(.02*float64(day)))
	})
	mix, _ = growing.serve(func(level float64) float64 { return 1.2 * level })
	if w := mix.Weights(); w.Model != .5 {
		t.Errorf("a model that knows the trend should keep its starting weight: %v", w)
	}
	if w := mix.Fixed().Weights(); w != (Weights{Model: .5, Smoothing: .5}) {
		t.Errorf("the fixed weights are %v", w)
	}
}

func TestAYearlyPeakIsForecast(t *testing.T) {
	const days = 790
	s := newShop(t, 15, days, func(rng *rand.Rand, item, day int) float64 {
		if (day-days+3*364-5)%364 < 6 {
			return poisson(rng, 2.5*float64(5+item))
		}
		return steady(rng, item, day)
	})
	mix, all := s.serve(noCorrection)
	repeated := rmse(all, func(item, i int) float64 { return s.sold[item][days-364+i] })
	if got := rmse(all, nil); got > 1.2*repeated {
		t.Errorf("RMSE %.2f, and %.2f for repeating last year; %v", got, repeated, mix.Weights())
	}
}

// The model's correction for the slow item is as large as the floor that training adds to its
// scale.
func TestABestSellerDoesNotDistortASlowItem(t *testing.T) {
	for _, best := range []float64{300, 150_000} {
		s := newShop(t, 2, 150, func(rng *rand.Rand, item, _ int) float64 {
			return poisson(rng, []float64{2, best * (.8 + .4*rng.Float64())}[item])
		})
		floor := releaseOf(s.model).floor
		mix, all := s.serve(func(level float64) float64 { return level + floor })
		for i, value := range all[0].values {
			if low, high := mix.Window(all[0].rows[i], value); value < 1 || value > 4 || low > 2 ||
				high >= 10 {
				t.Fatalf("beside %v, a true 2 is forecast as %.1f, from %v to %v", best, value, low, high)
			}
		}
	}
}

// The model is right for the best seller, but too high by two typical errors for all others.
func TestABestSellerDoesNotChooseTheWeights(t *testing.T) {
	s := newShop(t, 40, 120, func(rng *rand.Rand, item, day int) float64 {
		if item == 0 {
			return math.Round(20_000 * (.7 + .6*rng.Float64()))
		}
		return steady(rng, item, day)
	})
	floor := releaseOf(s.model).floor
	mix, _ := s.serve(func(level float64) float64 {
		if level > 1000 {
			return level
		}
		return level + 2*floor
	})
	if w := mix.Weights(); w.Model > .1 {
		t.Errorf("the weights are %v", w)
	}
}

func TestANewItemIsForecastLikeTheMedianOne(t *testing.T) {
	s := newShop(t, 3, 70, func(rng *rand.Rand, item, day int) float64 {
		if day%7 == 6 {
			return 0
		}
		return poisson(rng, []float64{2, 10, 150_000}[item])
	})
	mix, _ := s.serve(noCorrection)
	rows := s.recipe.NewGrid(s.table, horizon).Rows(s.table.Active(s.table.End() - 1)[0])
	for _, row := range rows {
		from, to := s.model.Schema.Place("item")
		must(t, schemas.FromText(&s.model.Schema.Columns[1], "never sold", row[from:to]))
	}
	s.recipe.Complete(s.table, rows)
	outputs := make([]float32, horizon)
	mix.Adjust(rows, outputs)
	for day, y := range outputs {
		value := s.model.Statistics.Value(y)
		_, high := mix.Window(rows[day], value)
		if closed := day%7 == 6; closed && value > .1 || !closed && (value < 7 || high > 20) {
			t.Errorf("day %d: %.1f, and at most %.1f", day, value, high)
		}
	}
}

func TestAClosedWeekdayGetsNothing(t *testing.T) {
	s := newShop(t, 3, 70, func(rng *rand.Rand, _, day int) float64 {
		return float64(min(day%7, 1)) * poisson(rng, 50)
	})
	mix, all := s.serve(func(level float64) float64 { return level + 5 })
	if low, high := mix.Window(all[0].rows[0], all[0].values[0]); all[0].values[0] != 0 ||
		low != 0 || high != 0 {
		t.Errorf("Monday gets %v, from %v to %v", all[0].values[0], low, high)
	}
	if tuesday := all[0].values[1]; tuesday < 40 || tuesday > 60 {
		t.Errorf("Tuesday gets %v, want about 50", tuesday)
	}
}

func TestStockAndIntervalsCoverAsStated(t *testing.T) {
	// Each item's demand wanders, so the errors of its days are not independent, as the textbook
	// assumes.
	var level float64
	wandering := func(rng *rand.Rand, _, day int) float64 {
		if day == 0 {
			level = 0
		}
		level = .95*level + .15*rng.NormFloat64()
		return poisson(rng, 30*math.Exp(level))
	}
	weights := func(rng *rand.Rand, item, day int) float64 { return .37 * wandering(rng, item, day) }
	for name, c := range map[string]struct {
		sales func(*rand.Rand, int, int) float64
		whole bool
	}{"units": {wandering, true}, "weights": {weights, false}} {
		mix, all := newShop(t, 500, 100, c.sales).serve(noCorrection)
		for _, p := range []float64{.8, .9, .95} {
			cover := mix.Cover(horizon, p)
			var lasted, inside float64
			whole := true
			for _, one := range all {
				stock := cover.Stock(one.rows, one.values)
				whole = whole && stock == math.Trunc(stock)
				for i, sold := range one.sold {
					stock -= sold
					if low, high := mix.Window(one.rows[i], one.values[i]); low <= sold && sold <= high {
						inside += 1. / horizon / float64(len(all))
					}
				}
				if stock >= 0 {
					lasted += 1 / float64(len(all))
				}
			}
			if math.Abs(lasted-p) > .05 || math.Abs(inside-.8) > .05 || whole != c.whole ||
				cover.Check() != nil {
				t.Errorf("%s at %v: %.2f of the stocks last, and intervals cover %.2f; whole: %v", name, p,
					lasted, inside, whole)
			}
		}
	}
}

func TestAYoungShopsStockFailsTheCheck(t *testing.T) {
	for _, days := range []int{3, 16} {
		mix, all := newShop(t, 40, days, steady).serve(noCorrection)
		cover := mix.Cover(horizon, .9)
		lasted := 0
		for _, one := range all {
			stock := cover.Stock(one.rows, one.values)
			for _, sold := range one.sold {
				stock -= sold
			}
			if stock >= 0 {
				lasted++
			}
		}
		if lasted < len(all)*3/4 || cover.Check() == nil {
			t.Errorf("%d days: %d of %d stocks last; check: %v", days, lasted, len(all), cover.Check())
		}
	}
}

func TestPublicWeightsReadNoTable(t *testing.T) {
	s := newShop(t, 1, 60, func(rng *rand.Rand, _, _ int) float64 { return poisson(rng, 50) })
	_, all := s.serve(noCorrection)
	level, _ := s.recipe.Level(all[0].rows[0])
	outputs := []float32{releaseOf(s.model).output(level + 10)}
	Public(s.model)(all[0].rows[:1], outputs)
	if got := s.model.Statistics.Value(outputs[0]) - level; got < 4.5 || got > 5.01 {
		t.Errorf("a correction of 10 becomes %.2f, want half", got)
	}
}

func TestEachItemKeepsItsUnit(t *testing.T) {
	mix, all := newShop(t, 2, 60, func(rng *rand.Rand, item, _ int) float64 {
		return []float64{1, .37}[item] * poisson(rng, 20)
	}).serve(noCorrection)
	for item, one := range all {
		stock := mix.Cover(horizon, .9).Stock(one.rows, one.values)
		if isWhole := stock == math.Trunc(stock); isWhole != (item == 0) {
			t.Errorf("item %d gets the stock %v", item, stock)
		}
	}
}
