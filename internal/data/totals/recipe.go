package totals

import (
	"math"
	"slices"

	"choir.example/internal/data/history"
	"choir.example/internal/data/schemas"
	"choir.example/internal/memo"
)

// Recipe computes the features of a job's rows. Its tables must have been built with the job's
// History. It is safe for concurrent use.
type Recipe struct {
	layout
	horizon   int
	columns   []schemas.Column // the features
	lead      int              // the offset of the first feature, which is the lead time
	low, high float64          // the label's range
	changes   []int            // the plans that have a feature
	terms     memo.Last[*schemas.Schema, *schemas.Terms]
}

// NewRecipe returns the recipe for a job's or model's schema, or nil if it has no totals.
func NewRecipe(job *schemas.Schema) *Recipe {
	if job.Problem() != schemas.Totals || !schemas.HasHistoryColumns(job) {
		return nil
	}
	first := slices.IndexFunc(job.Columns, func(c schemas.Column) bool { return c.FromHistory })
	r := &Recipe{layout: layoutOf(job, job.History), horizon: Horizon(job.History),
		columns: job.Columns[first:], lead: extentOf(job, job.Columns[first].Name).from,
		low: job.LabelColumn().Min, high: job.LabelColumn().Max}
	for k, name := range job.History.Plans {
		if schemas.HasPlanChange(&job.Columns[schemas.ColumnIndex(job, name)]) {
			r.changes = append(r.changes, k)
		}
	}
	return r
}

// Locate returns a row's series and step. The series is nil if the table has none, or the row no time.
func (r *Recipe) Locate(t *Table, row schemas.Row) (s *Series, step int) {
	w, dated := t.wall(row[r.time])
	if id, named := r.id(row, 0); named && dated {
		s = t.byID[id]
	}
	return s, t.stepOf(w)
}

// Lead returns the lead time of a row that has its features, in steps.
func (r *Recipe) Lead(row schemas.Row) int {
	if !(row[r.lead] >= 1) {
		return 1
	}
	return int(row[r.lead])
}

// Examples returns all examples of a table, oldest first, with their features.
func (r *Recipe) Examples(t *Table) (rows []schemas.Row) {
	for _, b := range t.blocks {
		t.Examples(b, func(total schemas.Row, _ bool) {
			row := r.convert(t, total)
			r.Fill(t, row)
			rows = append(rows, row)
		})
	}
	return rows
}

// Row returns a series' row for any step, without features. Its label is NaN unless the step
// counts.
func (r *Recipe) Row(t *Table, s *Series, step int) schemas.Row {
	total := make(schemas.Row, len(s.row))
	t.write(total, s, step)
	return r.convert(t, total)
}

func (r *Recipe) convert(t *Table, total schemas.Row) schemas.Row {
	terms := r.terms.Get(t.schema, func() *schemas.Terms { return schemas.NewTerms(t.schema, r.schema) })
	row := terms.Convert(total)
	if !math.IsNaN(total[t.label]) {
		row[r.label] = min(max(total[t.label], r.low), r.high)
	}
	return row
}

// Fill sets the features of an example, for the lead time that its series and step have drawn.
func (r *Recipe) Fill(t *Table, row schemas.Row) {
	id, _ := r.id(row, 0)
	_, step := r.Locate(t, row)
	r.FillAt(t, row, leadOf(id, step, r.horizon))
}

// FillHeldOut is like Fill for a row of a backtest, whose held-out rows start at the given Unix time.
// It shortens a lead time that would reach back into the steps on which the model has trained.
func (r *Recipe) FillHeldOut(t *Table, row schemas.Row, start float64) {
	id, _ := r.id(row, 0)
	_, step := r.Locate(t, row)
	first, _ := t.wall(start)
	r.FillAt(t, row, min(leadOf(id, step, r.horizon), max(step-t.stepOf(first)+1, 1)))
}

// FillAt sets the features of a row from the totals up to `lead` steps before it. They are missing if
// the series had not sold by then.
func (r *Recipe) FillAt(t *Table, row schemas.Row, lead int) {
	r.fill(t, row, lead)
	r.clamp(row)
}

// fill is FillAt without clamping.
func (r *Recipe) fill(t *Table, row schemas.Row, lead int) {
	s, step := r.Locate(t, row)
	origin, features := step-lead, append(row[r.lead:r.lead], float64(lead))
	if s != nil && s.totals.until(origin) > 0 {
		features = r.appendFeatures(features, t, s, row, origin, step)
	}
	for i := len(features); i < len(r.columns); i++ {
		row[r.lead+i] = math.NaN()
	}
}

// clamp limits a row's features to their columns' ranges.
func (r *Recipe) clamp(row schemas.Row) {
	for i, value := range row[r.lead:][:len(r.columns)] {
		row[r.lead+i] = min(max(value, r.columns[i].Min), r.columns[i].Max)
		if math.IsNaN(value) { // the bits of a computed NaN differ between processors
			row[r.lead+i] = math.NaN()
		}
	}
}

// appendFeatures follows the order of schemas.HistoryColumns.
func (r *Recipe) appendFeatures(
	to []float64, t *Table, s *Series, row schemas.Row, origin, step int,
) []float64 {
	f := t.fit(s, origin, r.low)
	defer spareFits.Put(f)
	idle, _ := t.idle(s, origin)
	level, spread := f.At(step-f.from), math.Sqrt(f.Index[(step-f.from)%t.season])
	to = append(to, level, f.Error*spread, f.excess(1), f.excess(7), f.excess(28), f.excess(len(f.y)),
		f.seasonalExcess(step), float64(idle))
	if len(r.plans) > 0 {
		to = append(to, math.Abs(f.Level)*spread/f.Error)
	}
	for _, k := range r.changes {
		var sum, n float64
		for at := origin; at > origin-planWindow; at-- {
			if value := t.plan(s, k, at); !math.IsNaN(value) {
				sum, n = sum+(row[r.plans[k]]-value), n+1
			}
		}
		to = append(to, sum/n)
	}
	for _, group := range s.groups {
		g := t.fit(group, origin, r.low)
		to = append(to, g.excess(7), g.excess(28))
		spareFits.Put(g)
	}
	return to
}

// Naive returns the baselines' forecasts for a row that has its lead time.
func (r *Recipe) Naive(t *Table, row schemas.Row) history.Naive {
	n := history.NaiveFrom(nil)
	s, step := r.Locate(t, row)
	origin := min(step-r.Lead(row), t.End()-1)
	if s == nil || s.totals.until(origin) == 0 {
		return n
	}
	f := t.fit(s, origin, r.low)
	defer spareFits.Put(f)
	n.Smoothed = f.At(step - f.from)
	for i, steps := range history.AverageWindows {
		n.Means[i] = r.mean(t, s, origin, steps)
	}
	then := step - (step-origin+t.season-1)/t.season*t.season
	n.Seasonal, n.HasSeason = max(t.Total(s, then), r.low), t.isOpen(then) && then >= f.from
	if !n.HasSeason {
		n.Seasonal = n.Means[slices.Index(history.AverageWindows[:], 7)]
	}
	return n
}

// mean returns a series' mean over that many open steps up to an origin, from its first sale.
func (r *Recipe) mean(t *Table, s *Series, origin, steps int) float64 {
	var sum, known float64
	for at := origin; int(known) < steps && at >= t.oldestRead(s, origin); at-- {
		if t.isOpen(at) {
			sum += max(t.Total(s, at), r.low)
			known++
		}
	}
	return sum / known
}
