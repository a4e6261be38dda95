package history

import (
	"cmp"
	"math"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/timezone"
)

const (
	day  = 24 * 60 * 60
	week = 7 * day
	// A series is regular only to a twelfth of a step, because days and months differ in length.
	slotsPerStep = 12
	seasons      = 4
)

// windows lists the lengths of the windows in steps.
var windows = [...]int64{1, 7, 28}

// timing says what is known when. All values are in seconds.
type timing struct {
	step int64
	// An earlier row, and its label, are known once they are this much older than the predicted row.
	rowAge, labelAge int64
	season           int64 // 0 for events
}

func timingOf(s *schemas.Schema) timing {
	delay := schemas.LabelDelay(s)
	if !s.Problem().IsForecast() {
		return timing{step: day, rowAge: 1, labelAge: max(int64(delay/time.Second), 1)}
	}
	horizon, step := schemas.HorizonAndStep(s.History)
	return seriesTiming(horizon, step, delay)
}

func seriesTiming(horizon, step, delay time.Duration) timing {
	t := timing{step: int64(step / time.Second), season: int64(Season(step) / time.Second)}
	t.rowAge = int64(horizon/time.Second) - t.step/slotsPerStep
	// A forecast is made one horizon before its row, and the label delay counts back from then.
	t.labelAge = t.rowAge + int64(delay/time.Second)
	return t
}

// Season returns the period after which a series with the given step repeats: a week for hours and
// days, 52 weeks for weeks, and a year for longer steps.
func Season(step time.Duration) time.Duration {
	switch {
	case step < week*time.Second:
		return week * time.Second
	case step < 4*week*time.Second:
		return 52 * week * time.Second
	}
	return max(365*day*time.Second, step)
}

// Recipe computes the history features of a job's rows. It is safe for concurrent use.
type Recipe struct {
	layout
	timing
	columns []schemas.Column // the features of all entities
	first   int              // offset of the first feature in a row
	width   int              // features per entity
	zone    *time.Location   // for warnings
}

// NewRecipe returns the recipe for a job's or model's schema, or nil if it has no history features.
func NewRecipe(job *schemas.Schema) *Recipe {
	if !schemas.HasHistoryColumns(job) {
		return nil
	}
	r := &Recipe{layout: layoutOf(job, job), timing: timingOf(job), zone: time.UTC}
	if zone, err := timezone.Load(cmp.Or(job.Zone(), "UTC")); err == nil {
		r.zone = zone
	}
	for _, c := range job.Columns {
		if c.FromHistory {
			r.columns = append(r.columns, c)
		}
	}
	r.first, _ = job.Place(r.columns[0].Name)
	r.width = len(r.columns) / len(r.entities)
	return r
}

// Features returns the part of a row that holds its history features.
func (r *Recipe) Features(row schemas.Row) []float64 { return row[r.first:][:len(r.columns)] }

// Clear makes a row's history features missing.
func (r *Recipe) Clear(row schemas.Row) {
	for i := range r.columns {
		row[r.first+i] = math.NaN()
	}
}

// Fill sets the history features of a row. They are missing if the row has no time, and for an
// entity without known earlier rows.
func (r *Recipe) Fill(x *Index, row schemas.Row) {
	r.Clear(row)
	if at, ok := r.seconds(row); ok {
		for k := range r.entities {
			r.fill(x, row, k, at)
			r.clamp(row, k)
		}
	}
}

// FillAll sets the history features of one node's rows from those rows alone. Every label that is
// not missing counts as final. It does nothing if r is nil.
func (r *Recipe) FillAll(rows []schemas.Row) {
	if r == nil {
		return
	}
	x := NewIndex(r.schema)
	for _, row := range rows {
		x.Add(r.schema, row, true)
	}
	for _, row := range rows {
		r.Fill(x, row)
	}
}

// fill sets the features of entity number k, in the order of schemas.HistoryColumns, without
// clamping them. It reports whether the entity has known earlier rows.
func (r *Recipe) fill(x *Index, row schemas.Row, k int, at int64) bool {
	id, ok := r.id(row, k)
	p := x.entities[k].of(id)
	seen, known := at-r.rowAge, at-r.labelAge
	rows := p.rows(seen)
	if !ok || rows == 0 {
		return false
	}
	p.events = p.events[:rows]
	f := r.Features(row)[k*r.width:][:0]
	labels := p.until(known).labels
	for _, steps := range windows {
		f = append(f, labels.minus(p.until(known-steps*r.step).labels).mean())
	}
	f = append(f, labels.mean())
	if r.season > 0 {
		// The level spans at least a week, so that it does not follow the hours of a day.
		level := labels.minus(p.until(known - max(7*r.step, week)).labels).mean()
		f = r.relative(append(f, r.seasonalMean(p, at)), level)
	} else {
		for _, steps := range windows {
			f = append(f, float64(rows-p.rows(seen-steps*r.step)))
		}
		f = append(f, float64(rows), float64(at-int64(p.events[rows-1].time))/day)
	}
	if r.number >= 0 {
		usual := p.first(rows).numbers.minus(p.until(seen - windows[len(windows)-1]*r.step).numbers)
		r.Features(row)[k*r.width+len(f)] = float64(finite(row[r.number])) - usual.mean()
	}
	return true
}

// clamp limits the features of entity number k to their columns' ranges.
func (r *Recipe) clamp(row schemas.Row, k int) {
	f := r.Features(row)[k*r.width:][:r.width]
	for i, value := range f {
		c := &r.columns[k*r.width+i]
		f[i] = min(max(value, c.Min), c.Max)
		if math.IsNaN(value) { // the bits of a computed NaN differ between processors
			f[i] = math.NaN()
		}
	}
}

// relative replaces the five means of a series with features that mostly do not depend on its size.
func (r *Recipe) relative(means []float64, level float64) []float64 {
	last, seven, longer, all, season := means[0], means[1], means[2], means[3], means[4]
	for _, older := range [...]float64{longer, all} {
		if math.IsNaN(level) {
			level = older
		}
	}
	scale := math.Abs(cmp.Or(level, all)) // a series keeps its size while it is out of stock
	unit := scale + float64(schemas.ScaleFloor*math.Abs(all))
	if r.columns[0].LongTail { // the logarithm of the label is relative already
		scale = math.NaN()
	}
	return append(means[:0], seven, last/unit, longer/unit, all/unit, season/unit, level, scale)
}

// seasonalMean returns the mean label at the same step of the last seasons that are known.
func (r *Recipe) seasonalMean(p past, at int64) float64 {
	var all total
	first := (r.labelAge + r.season - 1) / r.season
	for k := first; k < first+seasons; k++ {
		end := at - k*r.season + r.step/slotsPerStep
		one := p.until(min(end, at-r.labelAge)).labels.minus(p.until(end - r.step).labels)
		all = total{all.sum + one.sum, all.n + one.n}
	}
	return all.mean()
}
