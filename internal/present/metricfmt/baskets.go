package metricfmt

import (
	"cmp"
	"fmt"

	"choir.example/internal/basket"
	"choir.example/internal/eval/scorecard"
	"choir.example/internal/present/format"
)

// Baskets holds the NDCG@10 of a basket recommender and its baselines, as text or JSON.
type Baskets struct {
	All   BasketSlice `json:"all"`
	Next  BasketSlice `json:"next_item,omitzero"`     // only in an event log with purchases
	New   BasketSlice `json:"new_items,omitzero"`     // items that are new to the customer or session
	Short BasketSlice `json:"short_history,omitzero"` // see basket.ShortHistory
	// Only an event log has purchases.
	Purchases BasketSlice `json:"purchases,omitzero"`
	// Repeated is set only in results that a node saved under an earlier version. It is not a slice.
	Repeated BasketSlice `json:"repeated_items,omitzero"`

	Verdict scorecard.Verdict `json:"verdict,omitempty"`
}

// BasketSlice holds means over the same cases. A purchase log sets Baskets and BuyAgain, and an
// event log sets Events and RecentlyViewed.
type BasketSlice struct {
	Baskets    int64    `json:"baskets,omitempty"`
	Events     int64    `json:"events,omitempty"`
	Served     float64  `json:"served"`
	Local      *float64 `json:"local,omitempty"` // with a model of one node's log
	Popularity float64  `json:"popularity"`
	// Both are nil for new items.
	BuyAgain       *float64 `json:"buy_again,omitempty"`
	RecentlyViewed *float64 `json:"recently_viewed,omitempty"`
}

// BasketsOf converts the totals of basket.Sum. It returns nil if there are no cases.
func BasketsOf(cases int64, sums []int64) *Baskets {
	if cases <= 0 {
		return nil
	}
	b := &Baskets{Verdict: scorecard.SliceLeads(cases, sums).Decide().Verdict}
	log := scorecard.LogOfSums(sums)
	for i, to := range b.slicesOf(log) {
		if part := log.Slices[i]; part.Shown(cases, sums) {
			count, ndcg := part.Totals(cases, sums)
			*to = sliceOf(log, count/basket.SumUnit, ndcg)
		}
	}
	return b
}

// sliceOf divides the sums for the model, popularity and, if present, the log's own baseline.
func sliceOf(log *scorecard.Log, count int64, sums []int64) (s BasketSlice) {
	if count == 0 {
		return s
	}
	mean := func(i int) float64 { return float64(sums[i]/count) / basket.SumUnit }
	var own *float64
	if len(sums) > 2 {
		own = new(mean(2))
	}
	s.Served, s.Popularity = mean(0), mean(1)
	if log == scorecard.EventLog {
		s.Events, s.RecentlyViewed = count, own
	} else {
		s.Baskets, s.BuyAgain = count, own
	}
	return s
}

// Log returns the kind of log that was evaluated, or nil if b is nil.
func (b *Baskets) Log() *scorecard.Log {
	if b == nil {
		return nil
	}
	return b.All.log()
}

// Slices returns the slices in the order of the log's.
func (b *Baskets) Slices() []*BasketSlice { return b.slicesOf(b.Log()) }

func (b *Baskets) slicesOf(log *scorecard.Log) []*BasketSlice {
	if log == scorecard.EventLog {
		return []*BasketSlice{&b.All, &b.Next, &b.New, &b.Purchases}
	}
	return []*BasketSlice{&b.All, &b.New, &b.Short}
}

// Lines returns the heading, and an indented line for each slice that has cases.
func (b *Baskets) Lines(heading string) []string {
	lines := []string{heading + ":"}
	// The slices coincide if no basket has a history, as with receipts.
	all := b.All
	all.BuyAgain = nil
	if b.Short.Count() == all.Count() && all.String() == b.New.String() {
		return append(lines, "  all baskets: "+all.String())
	}
	for i, part := range b.Log().Slices {
		if s := b.Slices()[i]; s.Count() > 0 {
			lines = append(lines, fmt.Sprintf("  %-16s %s", part.Phrase+":", s))
		}
	}
	return lines
}

// Count returns the number of baskets or events.
func (s BasketSlice) Count() int64 { return s.Baskets + s.Events }

// Own returns the result of the log's own baseline, or nil.
func (s BasketSlice) Own() *float64 { return cmp.Or(s.BuyAgain, s.RecentlyViewed) }

func (s BasketSlice) log() *scorecard.Log { return scorecard.LogIf(s.Events > 0) }

func (s BasketSlice) String() string {
	text := ""
	names := []string{"served ", ", local model ", ", popularity ", ", " + s.log().Own.Name + " "}
	for i, value := range []*float64{&s.Served, s.Local, &s.Popularity, s.Own()} {
		if value != nil {
			text += names[i] + format.Metric(*value)
		}
	}
	return text + " (" + format.Count(s.Count(), s.log().Unit) + ")"
}

// Log returns the kind of log of a basket recommender, whose metrics Standing shows. It returns nil
// for other models.
func (q Quality) Log() *scorecard.Log { return scorecard.LogOfFigures(q.Figures) }
