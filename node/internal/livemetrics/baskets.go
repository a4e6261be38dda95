package livemetrics

import (
	"cmp"
	"context"
	"slices"
	"time"

	"choir.example/internal/basket"
	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/drift"
	"choir.example/internal/eval/livequality"
	"choir.example/internal/present/metricfmt"
	"choir.example/model"
	"choir.example/node/internal/examples"
	"choir.example/node/internal/inference"
)

// maxBaskets is the maximum number of a day's baskets or events in one evaluation.
const maxBaskets = 2000

// basketTotals holds the totals of basket.Sum.
type basketTotals struct {
	Count int64   `json:"count"`
	Hits  int64   `json:"hits"` // baskets with a recommended item
	Sums  []int64 `json:"sums"` // never modified
	// AsServed is true if no basket was predicted from its own import. Version 6 did that, so its
	// scores are higher. It is false for events.
	AsServed bool `json:"as_served,omitempty"`
}

// IsZero lets JSON omit the totals of other models.
func (t basketTotals) IsZero() bool { return t.Count == 0 }

func (t basketTotals) plus(o basketTotals) basketTotals {
	t.Count += o.Count
	t.Hits += o.Hits
	t.AsServed = t.AsServed || o.AsServed
	sums := make([]int64, max(len(t.Sums), len(o.Sums)))
	copy(sums, t.Sums)
	for i, sum := range o.Sums {
		sums[i] += sum
	}
	t.Sums = sums
	return t
}

func (t basketTotals) metrics() *metricfmt.Baskets { return metricfmt.BasketsOf(t.Count, t.Sums) }

func isAsServed(p Period) bool { return p.Baskets.AsServed }

// scoredAlike omits the basket scores of version 6 if there are newer ones, which would otherwise
// look like a drop.
func scoredAlike(periods []Period) []Period {
	if !slices.ContainsFunc(periods, isAsServed) {
		return periods
	}
	return slices.DeleteFunc(slices.Clone(periods), func(p Period) bool { return !isAsServed(p) })
}

// restartPoints does the same for the scores that the coordinators compare.
func (h *history) restartPoints(next Period) {
	if isAsServed(next) && !h.Log.InUse && !slices.ContainsFunc(h.Periods, isAsServed) {
		h.Points = nil
		h.Pending = point{}
	}
}

// claimLog reserves the memory to evaluate a model on its log, if it has one. A large log thus
// takes turns with rounds. It must not wait, because a caller of Flush holds a reservation.
func (w *Monitor) claimLog(name string) (done func(), ok bool) {
	pool := w.Evaluator.Examples
	var bytes int64
	if m := w.served(name); m != nil && m.Problem().UsesLog() {
		if table := w.Evaluator.TableOf(m); table != nil {
			sn := table.Snapshot()
			defer sn.Close()
			bytes = pool.LogBytes(sn)
		}
	}
	return pool.TryClaim(bytes, *w.interrupt.Load())
}

// measureBaskets is scorer.measure for a basket recommender. Each basket or event is one outcome.
// A basket that began before the position `after` is skipped, so none is counted twice.
func (g *scorer) measureBaskets(
	ctx context.Context, from *examples.Reader, after examples.Mark, d time.Time,
) (Period, error) {
	p, until := Period{Day: d, Release: g.version}, d.Add(day).Unix()-1
	done, err := g.evaluator.ClaimLog(ctx)
	if err != nil {
		return p, err
	}
	defer done()
	log, err := from.PurchasesSince(g.release.Schema, after, until)
	if err = cmp.Or(err, ctx.Err()); err != nil {
		return p, err
	}
	served := g.evaluator.Recommender(g.release, log, g.evaluator.Basis(g.release.Name))
	served.Tune()
	outcomes := served.TestRecent(maxBaskets)
	sum := basket.Sum(outcomes)
	events := g.release.Schema.Problem() == schemas.Events
	p.Baskets = basketTotals{Count: sum.Examples, Hits: sum.Correct, Sums: sum.Sums,
		AsServed: !events && sum.Examples > 0}
	if m := p.Baskets.metrics(); m != nil {
		p.Shared = livequality.ScoreOf(g.Task, &sum).WithBaselines(m.All.Popularity, *m.All.Own())
	}
	if events { // the events of one visitor are not independent
		p.Shared = p.Shared.InGroups(countVisitors(outcomes))
	}
	return p, from.Err()
}

func countVisitors(outcomes []basket.Outcome) int {
	seen := map[float64]bool{}
	for _, o := range outcomes {
		seen[o.Customer] = true
	}
	return len(seen)
}

// basketDrift keeps the only drift that harms a basket recommender: most new rows have items that
// it lacks, as after renumbering. It follows changes in popularity, and has no other inputs.
func basketDrift(m *model.Model, all []drift.Column) []drift.Column {
	all = slices.DeleteFunc(all, func(c drift.Column) bool { return c.Name != m.Schema.Label })
	if len(all) > 0 && all[0].Unknown < .5 {
		all[0].How = ""
	}
	return all
}

// canaryBaskets holds a release's totals when a canary began, and when they were last reported.
type canaryBaskets struct {
	canary, version uint64
	start, reported basketTotals
}

// SetCanaryOutcomes replaces a basket recommender's outcomes with the baskets that have arrived
// during the canary. They advance in steps of at least livequality.MinRows.
func (w *Monitor) SetCanaryOutcomes(s *inference.Serving) {
	if m := w.served(s.Model); m == nil || !m.Problem().UsesLog() {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	var now basketTotals
	for _, p := range w.byModel[s.Model].all() {
		if p.Release == s.Version {
			now = now.plus(p.Baskets)
		}
	}
	c := w.canaries[s.Model]
	if c.canary != s.Canary || c.version != s.Version {
		c = canaryBaskets{s.Canary, s.Version, now, now}
	}
	// Deleted or expired days can make the differences inconsistent.
	count, hits := now.Count-c.reported.Count, now.Hits-c.reported.Hits
	if count >= livequality.MinRows && hits >= 0 && hits <= count {
		c.reported = now
	}
	w.canaries[s.Model] = c
	s.Examples, s.Correct, s.Loss = c.reported.Count-c.start.Count, c.reported.Hits-c.start.Hits, 0
}
