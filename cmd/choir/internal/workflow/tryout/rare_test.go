package tryout

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/eval/scorecard"
	"choir.example/internal/testutil/tier"
)

const statuses = "kind: category, categories: [paid, refunded, void]"

// No amount makes a rare class the likeliest, so no model can improve the accuracy.
func TestAModelThatFindsRareClassesBeatsTheBaseline(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	r := run(t, orders(t, 1, 1000, statuses, func(rng *rand.Rand, amount, _ float64) any {
		if amount > .75 && rng.Float64() < .4 {
			return [...]string{"refunded", "void"}[rng.IntN(2)]
		}
		return "paid"
	}))
	if r.Metric != scorecard.CrossEntropy || !r.GainOverBaseline.ClearlyAbove() ||
		r.Outcome == baselineWins ||
		r.Leak != nil || !strings.HasPrefix(r.ImportanceNote(), "amount ") ||
		!strings.Contains(r.RareClassNote(), "Accuracy is 0.") {
		t.Error(r.Verdict(), r.Leak, r.ImportanceNote(), r.RareClassNote())
	}
}

func TestLeaksOfRareClassesAreNamed(t *testing.T) {
	tier.Costly.Require(t)
	t.Parallel()
	r := run(t, orders(t, 1, 700, statuses, func(_ *rand.Rand, amount, refund float64) any {
		switch {
		case refund > .95:
			return "refunded"
		case amount < .05:
			return "void"
		}
		return "paid"
	}))
	if r.Leak == nil || !slices.Contains(r.Leak.Columns, "amount") ||
		!slices.Contains(r.Leak.Columns, "refund") || slices.Contains(r.Leak.Columns, "paid") {
		t.Error(r.Verdict(), r.Leak)
	}
}

func TestALeakIsNamedWithoutAnInterval(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	c := chain(t, `{name: s, unit: order, label: y, columns: [{name: refunded, kind: boolean},
		{name: y, kind: boolean}]}`, "refunded,y", []int{100, 100}, func(_, i int) string {
		return [...]string{"1,1", "0,0"}[min(i%10, 1)]
	})
	if r := run(t, c); r.Outcome != tooFewRows || r.Leak == nil || r.Leak.Column != "refunded" {
		t.Error(r.Verdict(), r.Leak)
	}
}
