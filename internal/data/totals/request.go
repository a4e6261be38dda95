package totals

import (
	"fmt"
	"math"
	"slices"
	"time"

	"choir.example/internal/data/history"
	"choir.example/internal/data/schemas"
)

// Complete prepares the rows of a prediction request. It reads the newest totals before each row, and
// fills in missing attributes and plans. A row without a time is for the next step. A row that brings
// any feature stays as it is.
func (r *Recipe) Complete(t *Table, rows []schemas.Row) (found history.Findings) {
	label := r.schema.LabelColumn()
	for i, row := range rows {
		if !slices.ContainsFunc(row[r.lead:], isGiven) {
			r.complete(t, row, found.Warn)
			if !isGiven(row[r.lead+levelAt]) {
				found.RefuseUnknown(i, r.schema.History.By[0])
			}
			found.CheckLevel(i, row[r.lead+levelAt], label)
			r.clamp(row)
		}
	}
	if t.from > 0 {
		found.Warn(history.MemoryWarning("totals", t.Date(t.from)))
	}
	return found
}

// CheckGiven returns an error if a row brings features, but not its lead, level and scale.
func (r *Recipe) CheckGiven(rows []schemas.Row) error {
	for i, row := range rows {
		features := row[r.lead:]
		if slices.ContainsFunc(features, isGiven) && slices.ContainsFunc(features[:scaleAt+1], math.IsNaN) {
			return fmt.Errorf("history: row %d lacks the lead, level or scale; send all history "+
				"features or none", i+1)
		}
	}
	return nil
}

// Positions among the features; see schemas.HistoryColumns.
const levelAt, scaleAt = 1, 2

func isGiven(x float64) bool { return !math.IsNaN(x) }

// complete prepares one row, without clamping its features.
func (r *Recipe) complete(t *Table, row schemas.Row, warn func(string)) {
	if _, dated := t.wall(row[r.time]); !dated && !t.IsEmpty() {
		warn("history: a row has no time; forecast " + t.Date(t.End()))
		r.setTime(row, &t.Coverage, t.End())
	}
	s, step := r.Locate(t, row)
	origin, entity := min(step, t.End())-1, r.schema.History.By[0]
	if s != nil {
		r.fillInputs(t, s, step, row, warn)
	}
	r.fill(t, row, step-origin)
	switch {
	case !isGiven(row[r.lead+levelAt]): // Complete refuses the row
	case step-origin > r.horizon:
		warn(fmt.Sprintf("stale history: %s is known only up to %s, so the forecast is extrapolated beyond "+
			"the evaluated horizon of %s; import the newest rows, or train a model with a longer horizon",
			r.schema.Label, t.Date(origin), r.schema.History.Horizon))
	case !t.IsActive(s, origin):
		warn("history: this " + entity + " has long stopped selling")
	}
}

// fillInputs gives a request the calendar of its step, and the inputs that it lacks.
func (r *Recipe) fillInputs(t *Table, s *Series, step int, row schemas.Row, warn func(string)) {
	for _, p := range r.parts {
		row[p.place] = math.NaN()
	}
	for i, value := range r.Row(t, s, step)[:r.lead] {
		if i == r.label || isGiven(row[i]) || !isGiven(value) {
			continue
		}
		row[i] = value
		if k := slices.Index(r.plans, i); k >= 0 && step >= t.End() {
			warn("history: " + r.schema.History.Plans[k] + " is missing; used its usual value")
		}
	}
}

// IsEmpty reports whether no step is known.
func (c *Coverage) IsEmpty() bool { return len(c.arrived) == 0 }

// Behind returns for how long a step has been over without being known.
func (c *Coverage) Behind(now time.Time) time.Duration {
	return time.Duration(wallOf(now.In(c.clock))-c.start(c.End()+1)) * time.Second
}

// Warnings describes the lines and steps that a forecast of the next steps leaves out.
func (t *Table) Warnings(now time.Time) (all []string) {
	c := &t.Coverage
	if c.unfinished != 0 {
		all = append(all, fmt.Sprintf("the lines end at %s, so their last step counts as unfinished; "+
			"the forecast starts at %s", c.unfinished.utc().Format("2006-01-02 15:04"), c.Date(c.End())))
	}
	if c.future != 0 {
		all = append(all, "the lines from "+c.format(c.future)+" onwards were stored before their "+
			"day, and count once a later import covers it; check their dates and the node's clock")
	}
	unknown, recent := 0, c.arrived[max(len(c.arrived)-28*c.stepsPerDay(), 0):]
	for _, arrived := range recent {
		if arrived == 0 {
			unknown++
		}
	}
	if unknown > 0 {
		all = append(all, fmt.Sprintf("no import covers %d of the last %d steps, so they are unknown; "+
			"if the shop was open, import them", unknown, len(recent)))
	}
	if n := t.longestClosure(len(recent)); n > 4*t.stepsPerDay() {
		all = append(all, fmt.Sprintf("the shop recently had no sales for %d steps in a row, "+
			"which count as closed; if it was open, import them", n))
	}
	if c.Behind(now) > 48*time.Hour {
		all = append(all, "stale history: the totals end at "+c.Date(c.End()-1)+"; import the newest rows")
	}
	return all
}

// longestClosure returns the longest run of closed steps among the last ones.
func (t *Table) longestClosure(last int) (longest int) {
	run := 0
	for _, closed := range t.closed[len(t.closed)-last:] {
		run++
		if !closed {
			run = 0
		}
		longest = max(longest, run)
	}
	return longest
}

// ForLog reduces a completed row to what the prediction log keeps, and returns its key: the series,
// the step and the lead time. The other features summarise lines, so they must not outlive an
// erasure. The key is 0 unless the row forecasts a known series from the newest totals.
func (r *Recipe) ForLog(t *Table, row schemas.Row) (key uint64) {
	s, step := r.Locate(t, row)
	if s == nil || step-r.Lead(row) != t.End()-1 {
		return 0
	}
	kept := slices.Clone(row)
	clear(row) // the log stores runs of zeros compactly
	row[r.time], row[r.lead] = kept[r.time], kept[r.lead]
	for _, column := range r.entities[0] {
		row[column.from] = kept[column.from]
	}
	return mix(mix(s.id, uint64(step)), mix(uint64(t.length), uint64(r.Lead(row))))
}

// Outcome returns the total for a row, or NaN if its step does not count. Like the label of an
// example, it is at least the label's minimum.
func (r *Recipe) Outcome(t *Table, row schemas.Row) (total float64, step int) {
	s, step := r.Locate(t, row)
	return max(t.Total(s, step), r.low), step
}
