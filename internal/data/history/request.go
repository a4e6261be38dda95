package history

import (
	"fmt"
	"math"
	"slices"
	"time"

	"choir.example/internal/data/schemas"
)

// Complete is like Fill for the rows of a prediction request. A row without a time is predicted for
// `now`. A row that brings any of an entity's features keeps them.
func (r *Recipe) Complete(x *Index, rows []schemas.Row, now time.Time) (found Findings) {
	latest := int64(-1) // the latest time that was looked up
	for i, row := range rows {
		at, dated := r.seconds(row)
		if !dated {
			at = now.Unix()
		}
		for k, entity := range r.schema.History.By {
			features := r.Features(row)[k*r.width:][:r.width]
			if slices.ContainsFunc(features, isGiven) {
				continue
			}
			latest = max(latest, at)
			if !dated {
				found.Warn("history: a row has no time; used the current time")
			}
			isSeries := r.season > 0 && k == 0 // the first entity of a forecast
			if !r.fill(x, row, k, at) {
				if isSeries {
					found.RefuseUnknown(i, entity)
				} else {
					found.warnUnknown(entity)
				}
				continue
			}
			if r.season > 0 {
				found.Warn(r.levelWarning(entity, features))
			}
			if isSeries {
				found.CheckLevel(i, features[levelAt], r.schema.LabelColumn())
			}
			r.clamp(row, k)
		}
	}
	if latest >= 0 {
		if text, fix := r.staleness(x, latest); text != "" {
			found.Warn("stale history: " + text + "; predicted from the known rows; " + fix)
			x.stale = staleRequests{x.stale.recentRows(now) + len(rows), latest, now}
		}
	}
	if x.from > 0 {
		found.Warn(MemoryWarning("rows", r.date(x.from)))
	}
	return found
}

// Positions among the features of a series; see schemas.HistoryColumns.
const mean7At, levelAt, scaleAt = 0, 5, 6

// CheckGiven returns an error if a row of a series brings features, but not its level and scale.
func (r *Recipe) CheckGiven(rows []schemas.Row) error {
	if r.season == 0 {
		return nil
	}
	for i, row := range rows {
		for features := range slices.Chunk(r.Features(row), r.width) {
			hasScale := isGiven(features[scaleAt]) || r.columns[levelAt].LongTail
			if slices.ContainsFunc(features, isGiven) && !(isGiven(features[levelAt]) && hasScale) {
				return fmt.Errorf("history: row %d lacks the level or scale; send all history features "+
					"or none", i+1)
			}
		}
	}
	return nil
}

// levelWarning says which rows the level of a series lacks, if any.
func (r *Recipe) levelWarning(entity string, features []float64) string {
	switch {
	case !isGiven(features[levelAt]):
		return "history: this " + entity + " has no final labels; predicted without them"
	case !isGiven(features[mean7At]) && r.step >= day: // with shorter steps, the level spans more
		return "history: this " + entity + " has no rows in the last seven known steps; used older rows"
	}
	return ""
}

func isGiven(feature float64) bool { return !math.IsNaN(feature) }

// staleRequests describes the prediction requests that found the history stale.
type staleRequests struct {
	rows int
	at   int64     // the time that the last request looked up
	seen time.Time // when it arrived
}

func (s staleRequests) recentRows(now time.Time) int {
	if now.Sub(s.seen) > day*time.Second {
		return 0
	}
	return s.rows
}

// Stale describes, for the node's owner, what recent requests needed and the index still lacks. If
// rows arrive at a regular interval, it also checks what the last import should have brought. The
// text is empty if nothing is missing.
func (r *Recipe) Stale(x *Index, now time.Time, interval time.Duration) (text, fix string) {
	const minRows = 50 // so that trying a model on an old file raises no alert
	if x.stale.recentRows(now) >= minRows {
		text, fix = r.staleness(x, x.stale.at)
	}
	if text != "" || interval == 0 {
		return text, fix
	}
	at := now.Unix() - max(int64(interval.Seconds())-day, 0)
	if r.season > 0 { // a step's total is exported only after the step has ended
		at -= max(r.step, day)
	}
	return r.staleness(x, at)
}

// staleness describes the rows or labels that the model expects for a row at the given time, but
// that the node lacks. The text is empty if there are none.
func (r *Recipe) staleness(x *Index, at int64) (text, fix string) {
	if r.season > 0 {
		if due := at - r.labelAge; r.lacks(x.labels, due) {
			text = fmt.Sprintf("the model forecasts %s ahead and needs %s up to %s",
				r.schema.History.Horizon, r.schema.Label, r.date(due))
			return text, "import the newest rows, or train a model with a longer horizon"
		}
		return "", ""
	}
	// Events often arrive in a nightly export, so they may be a day late.
	switch {
	case r.lacks(x.rows, at-day):
		return "the node has no rows for " + r.date(at-day), "import the newest rows"
	case r.lacks(x.labels, at-r.labelAge-day):
		return "the rows of " + r.date(at-r.labelAge-day) + " have no final label",
			"import their outcomes, or run choir data complete"
	}
	return "", ""
}

// lacks reports whether the rows end before the step that ends at `due`. A pause that the node also
// had a week earlier, as when a shop is closed on Sundays, does not count.
func (r *Recipe) lacks(a activity, due int64) bool {
	const maxPause = 7 * 24 // steps; it bounds the search in series with very short steps
	span := min(week, maxPause*r.step)
	if a.has(due-r.step, due+span) {
		return false
	}
	for end := due; end > due-span; end -= r.step {
		switch {
		case a.has(end-r.step, end):
			return false
		case a.has(end-r.step-week, end-week):
			return true
		}
	}
	return true
}

// date formats a time in the schema's zone, with the hour only if steps are shorter than a day.
func (r *Recipe) date(seconds int64) string {
	at := time.Unix(seconds, 0).In(r.zone)
	if r.step < day {
		return at.Format("2006-01-02 15:04")
	}
	return at.Format(time.DateOnly)
}
