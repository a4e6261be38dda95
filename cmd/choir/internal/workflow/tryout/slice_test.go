package tryout

import (
	"slices"
	"strings"
	"testing"

	"choir.example/internal/basket"
	"choir.example/internal/eval/scorecard"
)

// outcomes returns one basket per customer, with the given mean scores. Buy-again scores 0.3 and
// popularity 0.1.
func outcomes(customers int, whole, unseen, noise float64) (all []basket.Outcome) {
	for i := range customers {
		noise = -noise
		all = append(all, basket.Outcome{Customer: float64(i), Served: whole + noise, Popular: .1,
			BuyAgain: .3, HasNew: true, ServedNew: unseen + noise, PopularNew: .1})
	}
	return all
}

func TestBasketVerdicts(t *testing.T) {
	for _, c := range []struct {
		customers                              int
		whole, unseen, wholeAlone, unseenAlone float64
		want                                   Outcome
		text                                   string
	}{
		{20, .4, .2, .3, .1, federationBetter, "better than buy-again (+0.100), and"},
		{20, .3, .2, .3, .1, betterInPart, "only for items new to the customer.\nFor whole baskets, " +
			"the federated model is not clearly different from buy-again"},
		{20, .2, .2, .1, .1, mixed, "but is worse than buy-again for whole baskets."},
		{20, .3, .2, .3, .2, inconclusive, "beats the baseline for items new to the customer, but"},
		{20, .3, .2, .3, .3, federationWorse, "worse than local training for items new"},
		{20, .3, .1, .2, .05, baselineWins, "No model is significantly better than the baseline"},
		{4, .4, .2, .3, .1, tooFewRows, "at least 5 customers"},
		{0, 0, 0, 0, 0, tooFewRows, "has 0 baskets, but a verdict needs 50"},
	} {
		served := slices.Repeat(outcomes(c.customers, c.whole, c.unseen, .02), 13)
		alone := slices.Repeat(outcomes(c.customers, c.wholeAlone, c.unseenAlone, 0), 13)
		r := &Result{}
		r.compareBaskets(&basketTrial{trial: trial{nodes: make([]node, 1)}, shopLog: &purchaseLog{},
			served: [][]basket.Outcome{served}, alone: [][]basket.Outcome{alone}})
		if r.Outcome != c.want || !strings.Contains(r.Verdict(), c.text) {
			t.Errorf("%+v: got %s: %s", c, r.Outcome, r.Verdict())
		}
	}
}

func TestRepeatedBasketsDoNotNarrowTheInterval(t *testing.T) {
	interval := func(times int) string {
		return scorecard.BasketSlices(nil)[0].Compare(slices.Repeat(outcomes(10, .35, 0, .2), times),
			slices.Repeat(outcomes(10, .3, 0, 0), times), scorecard.Confidence).Interval()
	}
	// The margin is t(9) · 0.2/√9 = 0.151.
	if got := interval(50); got != interval(1) || got != "-0.101 to +0.201" {
		t.Errorf("got %s, and %s without repetition", got, interval(1))
	}
}

func TestThreeSlicesReadAsAList(t *testing.T) {
	r := &Result{Slices: []*Slice{{Title: "a"}, {Title: "b"}, {Title: "c"}}}
	if got := r.slicesThat(func(*Slice) bool { return true }); got != "for a, for b, and for c" {
		t.Error(got)
	}
}
