package scorecard

import (
	"slices"
	"testing"

	"choir.example/internal/basket"
	"choir.example/internal/data/schemas"
)

func TestDecide(t *testing.T) {
	enough := Size{Groups: 50}
	for _, c := range []struct {
		size  Size
		leads []Lead
		want  Decision
	}{
		{enough, []Lead{Level, Undecided, Ahead}, Decision{Verdict: Better}},
		{enough, []Lead{Ahead, Behind}, Decision{Verdict: NotBetter, Worse: true}},
		{enough, []Lead{Level, Level}, Decision{Verdict: NotBetter}},
		{enough, []Lead{Level, Undecided}, Decision{Verdict: TooFewRows}},
		{Size{Groups: 49}, []Lead{Behind}, Decision{Verdict: TooFewRows}},
		{Size{Groups: 50, Classifies: true, RareGroups: 9}, []Lead{Ahead},
			Decision{Verdict: TooFewRows}},
	} {
		if got := Decide(c.size, c.leads...); got != c.want {
			t.Errorf("%+v: got %+v", c, got)
		}
	}
}

func TestOnlyACommonSlicePostponesAVerdict(t *testing.T) {
	tie := basket.Outcome{Served: .7, Popular: .1, BuyAgain: .7}
	withNew := tie
	withNew.HasNew = true
	withNew.ServedNew = .5
	for ties, want := range map[int]string{
		100: "the model was evaluated on too few rows to compare it with a baseline: " +
			"20 baskets for new items, but at least 50 are needed",
		400: "the model is not clearly better than recommending each customer's earlier purchases " +
			"on 420 baskets",
	} {
		all := slices.Concat(slices.Repeat([]basket.Outcome{tie}, ties),
			slices.Repeat([]basket.Outcome{withNew}, 20))
		if got := LeadsOf(all).Reason("basket").String(); got != want {
			t.Errorf("%d ties: %s", ties, got)
		}
	}
}

// Earlier versions stored totals for repeated items between those of next items and purchases.
func TestStoredTotalsOfRepeatedItemsAreIgnored(t *testing.T) {
	e := basket.Sum(slices.Repeat([]basket.Outcome{{Next: true, Served: .5, Popular: .1}}, 400))
	repeated := e.Sums[basket.SumRepeat:basket.SumPurchase]
	copy(repeated, []int64{100 * basket.SumUnit, 0, 0, 100 * basket.SumUnit})
	if err := EventLog.Task().Check(&e, 400); err != nil {
		t.Fatal(err)
	}
	if got := SliceLeads(e.Examples, e.Sums).Decide(); got.Verdict != Better {
		t.Errorf("got %+v", got)
	}
}

// An AUC of 0.53 is too small a lead for the daily test, but this card's interval is above 0.
func TestALiveVerdictDoesNotContradictTheInterval(t *testing.T) {
	c := Card{Rows: 2000, Weight: 1, Folds: 32, Model: Pair{.53, .5}, Baselines: []Pair{{.5, .5}}}
	for variance, want := range map[float64]Verdict{.0001: TooFewRows, .001: NotBetter} {
		c.Variances = []Pair{{variance, variance}}
		got := LiveMessage(schemas.Boolean, false, []Live{NewLive(c, 500)})
		if got.Verdict != string(want) {
			t.Errorf("variance %v: got %s, want %s", variance, got.Verdict, want)
		}
	}
}
