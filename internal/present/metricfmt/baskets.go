package metricfmt

import (
	"fmt"
	"slices"

	"choir.example/internal/basket"
	"choir.example/internal/eval/scorecard"
	"choir.example/internal/present/format"
	choirv1 "choir.example/proto/choir/v1"
)

// Baskets holds the NDCG@10 of a basket recommender and its baselines, as text or JSON.
type Baskets struct {
	All   BasketSlice `json:"all"`
	New   BasketSlice `json:"new_items,omitzero"`     // items that are new to the customer
	Short BasketSlice `json:"short_history,omitzero"` // see basket.ShortHistory

	Verdict scorecard.Verdict `json:"verdict,omitempty"`
}

// BasketSlice holds means over the same baskets.
type BasketSlice struct {
	Baskets    int64    `json:"baskets"`
	Served     float64  `json:"served"`
	Local      *float64 `json:"local,omitempty"` // with a model of one node's purchases
	Popularity float64  `json:"popularity"`
	BuyAgain   *float64 `json:"buy_again,omitempty"` // nil for new items
}

// BasketsOf converts the totals of basket.Sum. It returns nil if there are no baskets.
func BasketsOf(baskets int64, sums []int64) *Baskets {
	if baskets <= 0 {
		return nil
	}
	var s [basket.SumsLen]int64
	copy(s[:], sums)
	return &Baskets{sliceOf(baskets*basket.SumUnit, s[:basket.SumNew]),
		sliceOf(s[basket.SumNew], s[basket.SumNewServed:basket.SumShort]),
		sliceOf(s[basket.SumShort], s[basket.SumShortServed:]),
		scorecard.BasketSumsVerdict(baskets, sums)}
}

// sliceOf divides the sums for the model, popularity and, if present, buy-again.
func sliceOf(count int64, sums []int64) BasketSlice {
	if count < basket.SumUnit {
		return BasketSlice{}
	}
	mean := func(i int) float64 { return float64(sums[i]/(count/basket.SumUnit)) / basket.SumUnit }
	s := BasketSlice{Baskets: count / basket.SumUnit, Served: mean(0), Popularity: mean(1)}
	if len(sums) > 2 {
		s.BuyAgain = new(mean(2))
	}
	return s
}

// Slices returns the slices in the order of the fields.
func (b *Baskets) Slices() []*BasketSlice { return []*BasketSlice{&b.All, &b.New, &b.Short} }

// Lines returns the heading, and an indented line for each slice that has baskets.
func (b *Baskets) Lines(heading string) []string {
	lines := []string{heading + ":"}
	// The slices coincide if no basket has a history, as with receipts.
	all := b.All
	all.BuyAgain = nil
	if b.Short.Baskets == all.Baskets && all.String() == b.New.String() {
		return append(lines, "  all baskets: "+all.String())
	}
	for i, name := range []string{"whole baskets:", "new items:", "short histories:"} {
		if s := b.Slices()[i]; s.Baskets > 0 {
			lines = append(lines, fmt.Sprintf("  %-16s %s", name, s))
		}
	}
	return lines
}

func (s BasketSlice) String() string {
	text, names := "", []string{"served ", ", local model ", ", popularity ", ", buy-again "}
	for i, value := range []*float64{&s.Served, s.Local, &s.Popularity, s.BuyAgain} {
		if value != nil {
			text += names[i] + format.Metric(*value)
		}
	}
	return text + " (" + format.Count(s.Baskets, "basket") + ")"
}

// IsBaskets reports whether the metrics are a basket recommender's. Standing shows those.
func (q Quality) IsBaskets() bool {
	return slices.ContainsFunc(q.Figures, func(f *choirv1.Figure) bool { return f.Key == "buy_again" })
}

// These are the fixes for a basket recommender that is at or below a baseline.
const (
	basketsAtBaselineFix = "check that the customer column identifies returning customers, import " +
		"a longer history, and train again"
	basketsBelowBaselineFix = "train again on current purchases, with all items in the schema; if " +
		"the job or a node sets personalise: false, remove that so that nodes can use their recent sales"
)
