package scorecard

import (
	"slices"

	"choir.example/internal/basket"
	"choir.example/internal/data/schemas"
	"choir.example/model/task"
	choirv1 "choir.example/proto/choir/v1"
)

// Log describes how the recommender of one kind of log is evaluated, and in which words.
type Log struct {
	Problem schemas.Problem
	Unit    string          // what is predicted, in the singular
	Rows    string          // what the log's rows are, in the plural
	Person  string          // whose history it is predicted from
	Own     *BasketBaseline // the baseline that lists that history
	Slices  []Slice         // the first has all cases
	// Figures lists the metrics of CombineBaskets that a table shows, with column titles.
	Figures []task.Figure
	// These advise on a recommender that does not beat a baseline, and on one that is below it.
	AtBaselineFix, BelowBaselineFix string
}

// PurchaseLog describes the prediction of a customer's next basket.
var PurchaseLog = &Log{Problem: schemas.Baskets, Unit: "basket", Rows: "purchases", Person: "customer",
	Own: BuyAgain,
	Slices: []Slice{
		{Key: "whole_baskets", Title: "whole baskets", Phrase: "whole baskets",
			Baselines: []*BasketBaseline{Popularity, BuyAgain}, score: everyCase, sum: basket.SumServed},
		newItems("customer"),
		{Key: "short_history", Title: "customers with a short history", Phrase: "short histories",
			Baselines: []*BasketBaseline{Popularity, BuyAgain}, sum: basket.SumShortServed,
			score: func(o basket.Outcome) (float64, bool) { return o.Served, o.Short }},
	},
	Figures: []task.Figure{{Key: "ndcg@10", Title: "NDCG@10"},
		{Key: "new_ndcg@10", Title: "new items"}, {Key: "short_ndcg@10", Title: "short history"},
		{Key: "hr@10", Title: "HR@10"}},
	AtBaselineFix: "check that the customer column identifies returning customers, import a longer " +
		"history, and train again",
	BelowBaselineFix: "train again on current purchases, with all items in the schema; if the job " +
		"or a node sets personalise: false, remove that so that nodes can use their recent sales",
}

// EventLog describes the prediction of a visitor's next item or purchase.
var EventLog = &Log{Problem: schemas.Events, Unit: "event", Rows: "events", Person: "visitor",
	Own: RecentlyViewed,
	Slices: []Slice{
		{Key: "all_events", Title: "all events", Phrase: "all events",
			Baselines: eventBaselines, score: everyCase, sum: basket.SumServed},
		{Key: "next_item", Title: "the next item", Phrase: "next items",
			Baselines: eventBaselines, sum: basket.SumNext + 1,
			score: func(o basket.Outcome) (float64, bool) { return o.Served, o.Next }},
		newItems("session"),
		{Key: "purchases", Title: "purchases", Phrase: "purchases",
			Baselines: eventBaselines, sum: basket.SumPurchase + 1,
			score: func(o basket.Outcome) (float64, bool) { return o.Served, o.Purchase }},
	},
	Figures: []task.Figure{{Key: "ndcg@10", Title: "NDCG@10"},
		{Key: "new_ndcg@10", Title: "new items"},
		{Key: "purchase_ndcg@10", Title: "purchases"}, {Key: "hr@10", Title: "HR@10"}},
	AtBaselineFix: "check that a visitor's events share a session or a customer and that their " +
		"times give their order, import more events, and train again",
	BelowBaselineFix: "train again on current events, with all items in the schema; if the job or " +
		"a node sets personalise: false, remove that so that nodes can use their recent events",
}

var eventBaselines = []*BasketBaseline{Popularity, RecentlyViewed}

func everyCase(o basket.Outcome) (float64, bool) { return o.Served, true }

func newItems(to string) Slice {
	return Slice{Key: "new_items", Title: "items new to the " + to, Phrase: "new items",
		Baselines: []*BasketBaseline{Popularity}, sum: basket.SumNewServed,
		score: func(o basket.Outcome) (float64, bool) { return o.ServedNew, o.HasNew }}
}

// LogIf returns EventLog if events is true, and otherwise PurchaseLog.
func LogIf(events bool) *Log {
	if events {
		return EventLog
	}
	return PurchaseLog
}

// LogOf returns the kind of log that a basket recommender's schema describes. s may be nil.
func LogOf(s *schemas.Schema) *Log { return LogIf(s.Problem() == schemas.Events) }

// LogOfSums returns the kind of log that the totals of basket.Sum come from.
func LogOfSums(sums []int64) *Log { return LogIf(len(sums) > basket.SumsLen) }

// LogOfKind returns the log for a result of schemas.Problem.TaskKind, or nil for a label's own kind.
func LogOfKind(kind schemas.Kind) *Log {
	problem, ok := kind.LogProblem()
	if !ok {
		return nil
	}
	return LogIf(problem == schemas.Events)
}

// LogOfFigures returns the log whose Own baseline is among the metrics, or nil.
func LogOfFigures(all []*choirv1.Figure) *Log {
	for _, l := range []*Log{PurchaseLog, EventLog} {
		if slices.ContainsFunc(all, func(f *choirv1.Figure) bool { return f.GetKey() == l.Own.Key }) {
			return l
		}
	}
	return nil
}

// LogOfTask returns the log whose Task is t, or nil.
func LogOfTask(t task.Task) *Log {
	for _, l := range []*Log{PurchaseLog, EventLog} {
		if slices.ContainsFunc(t.Figures(), func(f task.Figure) bool { return f.Key == l.Own.Key }) {
			return l
		}
	}
	return nil
}

// Task returns the task that computes metrics from the log's totals.
func (l *Log) Task() task.Task { return task.ByKind(l.Problem.TaskKind(schemas.ID)) }

// Baselines returns all baselines of the log's recommender.
func (l *Log) Baselines() []*BasketBaseline { return []*BasketBaseline{Popularity, l.Own} }

// Newest names the cases that a node holds out.
func (l *Log) Newest() string { return "newest " + l.Unit + "s" }

// Fix returns the advice for a recommender that does not beat its baseline, or is below it.
func (l *Log) Fix(below bool) string {
	if below {
		return l.BelowBaselineFix
	}
	return l.AtBaselineFix
}
