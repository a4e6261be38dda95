package basket

import (
	"cmp"
	"math"
	"slices"

	"choir.example/internal/data/schemas"
)

// EventBacktest evaluates a node's predictions for events that follow a whole log, beside those of
// a recommender of that log and its baselines.
type EventBacktest struct {
	r    *Recommender
	rows map[position]int // the row of each added event
	next int
}

// position locates an event in an eventLog.
type position struct{ visit, at int32 }

// LaterEvent is a case of an EventBacktest.
type LaterEvent struct {
	// Row counts the rows that precede the prediction. The next row names the visitor, and may have
	// a search term that is already known.
	Row int
	Own Outcome // of the backtest's recommender

	item string
}

// BacktestEvents begins a backtest. r must be tuned, and its log must be an event log.
func (r *Recommender) BacktestEvents() *EventBacktest {
	return &EventBacktest{r: r, rows: map[position]int{}}
}

// Add adds a row to the log. It must not be older than any other.
func (b *EventBacktest) Add(s *schemas.Schema, row schemas.Row) {
	l, x := b.r.Log, b.r.Log.events
	l.Add(s, row, Test)
	if n := len(l.readEvents(s, row, Test)); n > 0 {
		id := l.visitFor(row, math.Inf(-1))
		for i := range n {
			b.rows[position{id, int32(len(x.byVisit.Of(id)) - 1 - i)}] = b.next
		}
	}
	b.next++
}

// Cases returns the cases of the added rows for which `sampled` returns true, ordered by Row.
func (b *EventBacktest) Cases(sampled func() bool) (later []LaterEvent) {
	r, at := b.r, -1
	r.Log.settle()
	cases := r.Log.events.cases(func(_ float64, e event) bool { return e.use == Test && sampled() })
	r.Pause = func() { at++ } // unlike the callback, it also sees the cases that are skipped
	r.replayEvents(cases, func(visitor float64, item int32) {
		later = append(later, LaterEvent{Row: b.rows[position{cases[at].visit, cases[at].known}],
			Own: r.measureEvent(visitor, item, r.fitted), item: r.Log.Items.Name(item)})
	})
	r.Pause = nil
	slices.SortStableFunc(later, func(a, b LaterEvent) int { return cmp.Compare(a.Row, b.Row) })
	return later
}

// Score returns the outcome of a given prediction. That consists of two lists of at most TopK
// items, without and with Query.OnlyNew. The second matters only if e.Own.HasNew is true.
func (e LaterEvent) Score(all, onlyNew []string) Outcome {
	gain := func(list []string) float64 {
		if rank := slices.Index(list, e.item); rank >= 0 {
			return discounts[rank]
		}
		return 0
	}
	o := e.Own
	o.Served = gain(all)
	if o.HasNew {
		o.ServedNew = gain(onlyNew)
	}
	return o
}
