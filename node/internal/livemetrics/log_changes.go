package livemetrics

import (
	"cmp"
	"reflect"
	"slices"

	features "choir.example/internal/data/history"
	"choir.example/internal/data/predictionlog"
	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/inputchange"
	"choir.example/internal/eval/livequality"
	"choir.example/internal/eval/scorecard"
	"choir.example/internal/textencoder/vectors"
	"choir.example/node/store"
)

const (
	// The search for changed inputs reads the newest days until it has enoughPairs outcomes, so an
	// alert ends soon after its cause. Each class of a boolean label counts separately.
	enoughPairs, maxPairs = 400, 2048
	maxPairValues         = 1 << 19 // limits the memory for wide rows
	maxEncodedPairs       = 200     // limits the time for texts
)

// pair is a logged prediction with an outcome.
type pair struct {
	release *schemas.Schema
	inputs  schemas.Row
	history []float64
}

// position locates a row in a snapshot; see outcome.
type position struct{ block, row int32 }

// samplePairs returns some of the newest predictions that have an outcome, by the position of that
// outcome's row, and the blocks of those rows.
func (j *joinedLog) samplePairs(
	periods []loggedPeriod, current *schemas.Schema,
) (pairs map[position]pair, blocks []int32, _ error) {
	limit, taken := min(max(maxPairValues/current.Values(), livequality.MinRows), maxPairs), []int{0}
	if j.table.Schema().LabelColumn().Kind == schemas.Boolean {
		taken = []int{0, 0}
	}
	if vectors.NeedsEncoder(current) {
		limit = min(limit, maxEncodedPairs)
	}
	pairs = map[position]pair{}
	// Read the finished periods first, because early outcomes may all have one label.
	isFinished := func(p loggedPeriod) bool { return !p.isUnfinished() }
	ordered := slices.Concat(slices.DeleteFunc(slices.Clone(periods), isFinished),
		slices.DeleteFunc(slices.Clone(periods), loggedPeriod.isUnfinished))
	for _, p := range slices.Backward(ordered) {
		release := j.schemaOf(p.source)
		err := j.each(p.source, func(_ *predictionlog.Header, e *predictionlog.Entry) {
			o, class := j.outcomeOf(e.Key), 0
			if o == nil || o.arrived == 0 || o.held {
				return
			}
			if len(taken) == 2 {
				class = int(o.label)
			}
			if release != nil && taken[class] < limit {
				pairs[position{o.block, o.row}] = pair{release, slices.Clone(e.Inputs),
					slices.Clone(e.History)}
				blocks = append(blocks, o.block)
				taken[class]++
			}
		})
		if err != nil {
			return nil, nil, err
		}
		if slices.Min(taken) >= min(enoughPairs, limit) {
			break
		}
	}
	slices.Sort(blocks)
	return pairs, slices.Compact(blocks), nil
}

// compareInputs finds the inputs of the served release that changed after their predictions, even
// if an earlier release made those.
func (w *Monitor) compareInputs(
	g *scorer, j *joinedLog, periods []loggedPeriod,
) (r inputchange.Result, _ error) {
	own, current := j.table.Schema(), g.release.Schema
	pairs, blocks, err := j.samplePairs(periods, current)
	if err != nil || len(pairs) < livequality.MinRows {
		return r, err
	}
	toCurrent := schemas.NewTerms(own, current)
	lookup := w.Evaluator.Examples.Histories.Lookup(w.Evaluator.TableOf(g.release), current)
	rewinders := map[*schemas.Schema]*rewinder{}
	var before, after []schemas.Row
	var batch store.Batch
	for _, block := range blocks {
		if err := cmp.Or(j.pause(), j.table.ReadWithWaiting(int(block), &batch)); err != nil {
			return r, err
		}
		for i := range batch.Len() {
			p, sampled := pairs[position{block, int32(i)}]
			if !sampled {
				continue
			}
			final := make(schemas.Row, current.Values())
			if !toCurrent.Into(final, batch.Row(i)) {
				continue
			}
			if lookup != nil {
				err = cmp.Or(err, lookup.With(func(x *features.Index) { lookup.Fill(x, final) }))
			}
			if rewinders[p.release] == nil {
				rewinders[p.release] = newRewinder(own, p.release, current)
			}
			before = append(before, rewinders[p.release].rewind(p, batch.Row(i), final))
			after = append(after, final)
		}
	}
	same := func(a, b schemas.Row) bool { return inputchange.Same(a, b) }
	if err != nil || len(after) < livequality.MinRows || slices.EqualFunc(before, after, same) {
		return r, err
	}
	for i := 0; err == nil && i < len(after) && vectors.NeedsEncoder(current); i++ {
		_, failed := w.Encode(current, before[i:i+1])
		_, err = w.Encode(current, after[i:i+1])
		err = cmp.Or(failed, err, j.pause())
	}
	if err != nil {
		return r, err
	}
	r = inputchange.Check(g.Scorer, scorecard.Shared(g.predictor), before, after)
	return r, g.predictor.err
}

// rewinder undoes the changes that rows have had since one release's predictions. It looks for them
// in that release's schema, so a column or a value that the release did not know is no change.
type rewinder struct {
	toLogged, toCurrent *schemas.Terms
	recipe              *features.Recipe // nil unless both releases have the same history features
	columns             []rewoundColumn
}

type rewoundColumn struct {
	from, to, currentFrom, currentTo int
	fromHistory                      bool
}

func newRewinder(table, logged, current *schemas.Schema) *rewinder {
	r := &rewinder{toLogged: schemas.NewTerms(table, logged),
		toCurrent: schemas.NewTerms(logged, current)}
	if schemas.HasHistoryColumns(logged) && reflect.DeepEqual(logged.History, current.History) {
		r.recipe = features.NewRecipe(logged)
	}
	for i := range logged.Columns {
		c := &logged.Columns[i]
		if c.Feature() && c.Name != logged.Label && (predictionlog.Keeps(c) || c.FromHistory) {
			one := rewoundColumn{fromHistory: c.FromHistory}
			one.from, one.to = logged.Place(c.Name)
			one.currentFrom, one.currentTo = current.Place(c.Name)
			r.columns = append(r.columns, one)
		}
	}
	return r
}

// rewind returns a copy of `final`, the stored row in the current schema, with the requested values.
func (r *rewinder) rewind(p pair, stored, final schemas.Row) schemas.Row {
	hasHistory := r.recipe != nil && len(p.history) > 0
	if hasHistory {
		copy(r.recipe.Features(p.inputs), p.history)
	}
	now, requested := r.toLogged.Convert(stored), r.toCurrent.Convert(p.inputs)
	rewound := slices.Clone(final)
	for _, c := range r.columns {
		changed := hasHistory
		if !c.fromHistory {
			changed = !inputchange.Same(p.inputs[c.from:c.to], now[c.from:c.to])
		}
		if changed {
			copy(rewound[c.currentFrom:c.currentTo], requested[c.currentFrom:])
		}
	}
	return rewound
}
