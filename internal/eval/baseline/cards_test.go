package baseline

import (
	"math"
	"slices"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/scorecard"
	"choir.example/internal/reasons"
	"choir.example/model/task"
)

// cardOf returns the card of 100 rows with the given values in both metrics, and no variance.
func cardOf(model float64, baselines ...float64) scorecard.Card {
	c := scorecard.Card{Rows: 100, Weight: 1, Folds: 20, Model: scorecard.Pair{model, model}}
	for _, b := range baselines {
		c.Baselines = append(c.Baselines, scorecard.Pair{b, b})
		c.Variances = append(c.Variances, scorecard.Pair{})
	}
	return c.WithWeight(100)
}

// summed returns what the leader stores for the cards of two nodes.
func summed(t *testing.T, s *schemas.Schema, a, b scorecard.Card, counts ...int64) Metrics {
	t.Helper()
	sum := CardScalars(s, a, false)
	for i, digit := range CardScalars(s, b, false) {
		sum[i] += digit
	}
	if err := Check(sum, 2); err != nil || len(sum) != CardLen(s) {
		t.Fatalf("%d scalars: %v", len(sum), err)
	}
	return MetricsOf(Metrics{Groups: 200}.WithCard(s, sum, counts, 200, 2).Message())
}

func TestCardsCarryLabelsOfAnyMagnitude(t *testing.T) {
	for _, unit := range []float64{1e-5, 1, 1e11} {
		// The lead of 7 has a standard error of 2, or of 3.
		for variance, want := range map[float64]string{8: "better", 18: "not_better"} {
			c := cardOf(9*unit*unit, 16*unit*unit)
			c.Variances[0][0] = variance * math.Pow(unit, 4) * 100 * 100
			got := summed(t, newTable(t, number).schema, c, c).Scorecard
			if got.Verdict != want || math.Abs(float64(got.Model)/unit-3e6) > 1 ||
				math.Abs(float64(got.Baseline)/unit-4e6) > 1 {
				t.Errorf("unit %v: %+v, want %s", unit, got, want)
			}
		}
	}
}

// Each node prefers another moving average, but the seasonal forecast has the lowest sum.
func TestTheStrongestBaselineIsChosenAfterSumming(t *testing.T) {
	s, err := schemas.ParseSchema([]byte(`{"name":"t","unit":"row","label":"y",
		"history":{"by":["item"],"horizon":"1d","step":"1d"},"columns":[{"name":"at","kind":"time"},
		{"name":"item","kind":"key","entity":true},` + number + `]}`))
	if err != nil {
		t.Fatal(err)
	}
	b := summed(t, s, cardOf(5, 9, 4, 1, 9, 9, 9, 9, 9, 9), cardOf(5, 9, 4, 9, 1, 9, 9, 9, 9, 9))
	b.Metric = 99e6
	own, base, why := b.Compare(task.ByKind(schemas.Numeric), []int64{1e6}, 200)
	if own.Millionths != 2_236_068 || base.Millionths != 2e6 ||
		why.String() != "the model is clearly worse than the seasonal naive forecast on 200 rows" {
		t.Errorf("%v against %v: %v", own, base, why)
	}
	b.Groups = 49
	_, _, why = b.Compare(task.ByKind(schemas.Numeric), []int64{1e6}, 200)
	if !why.Is(reasons.TooFewEvaluated) {
		t.Errorf("with 49 groups: %v", why)
	}
}

func TestRareClassesAreComparedByLoss(t *testing.T) {
	s, c := newTable(t, category).schema, cardOf(.3, .4)
	even, rare := summed(t, s, c, c, 200, 200, 70, 70, 60), summed(t, s, c, c, 200, 200, 180, 10, 10)
	if even.Scorecard.Metric != "accuracy" || rare.Scorecard.Metric != "loss" {
		t.Errorf("%+v and %+v", even, rare)
	}
}

func TestUnusableCardsLeaveThePooledBaseline(t *testing.T) {
	otherRows := cardOf(.8, .5)
	otherRows.Rows++
	for name, c := range map[string]scorecard.Card{"other rows": otherRows,
		"one node's metrics": {Rows: 100}, "an AUC above 1": cardOf(3, .5),
		"an unknown baseline": cardOf(.8, math.NaN())} {
		if b := summed(t, newTable(t, boolean).schema, cardOf(.8, .5), c); b != (Metrics{Groups: 200}) {
			t.Errorf("%s: %+v", name, b)
		}
	}
}

func TestMaskedCardsHideCounts(t *testing.T) {
	mask := func(c scorecard.Card, secret byte) scorecard.Card {
		return c.Masked(schemas.Boolean, 512, [32]byte{secret})
	}
	// An AUC of 0.73 lies between 747/1024 and 748/1024. Only the secret decides where it is sent.
	var sent []float64
	for secret := range byte(50) {
		c := mask(cardOf(.73, .5), secret)
		if c.Model != mask(cardOf(.73, .5), secret).Model || c.Baselines[0][0] != 256 ||
			c.Variances[0][0] == 0 {
			t.Fatalf("%+v", c)
		}
		sent = append(sent, 2*c.Model[0]-747)
	}
	if low, high := slices.Min(sent), slices.Max(sent); low < 0 || high >= 1 || high-low < .8 {
		t.Errorf("the dropped bits range from %v to %v", low, high)
	}
	// Neither the number of groups nor the lack of a class shows in the counts.
	for _, c := range []scorecard.Card{cardOf(.73, .5), {Rows: 100}} {
		got := CardScalars(newTable(t, boolean).schema, mask(c, 1), false)[:5]
		if !slices.Equal(got, []int64{100, 32, 1, 0, 512}) {
			t.Errorf("%+v has the counts %v", c, got)
		}
	}
}
