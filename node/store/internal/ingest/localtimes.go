package ingest

import (
	"cmp"
	"math"
	"slices"

	"choir.example/internal/data/records"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/series"
	"choir.example/internal/data/timezone"
	"choir.example/internal/data/validate"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/table"
)

// mayHaveLocalTimes reports whether an import is of a file whose local times may have been stored
// as UTC. Version 6 kept no record of that.
func mayHaveLocalTimes(s *schemas.Schema, r *engine.ImportRecord) bool {
	if r.Open || r.Feedback {
		return false
	}
	return r.Clocks&validate.LocalClock != 0 || !r.Sourced && timezone.IsUTC(cmp.Or(s.Zone(), "UTC"))
}

// storedLocalTimesHint is for a file with true times that meets rows with local ones. The table's
// zone must change first, or feedback with local times would keep arriving as UTC.
func (p *planner) storedLocalTimesHint() string {
	const steps = "run choir data schema --zone with the local zone, then delete every import that " +
		"had local times, even of feedback or posted rows, and import those files again"
	isZoned := func(r *engine.ImportRecord) bool { return r.Clocks&validate.ZonedClock != 0 }
	if slices.ContainsFunc(p.tx.Base().Imports, isZoned) {
		return steps
	}
	return "to keep all rows, export local times without an offset and pass no --zone; otherwise " +
		steps
}

// zonedRow is a row of an outcome without ids, whose local time differs from its stored one.
type zonedRow struct {
	records.Line
	// times holds the row's own time, and then the local times that it may stand for, read as UTC.
	times []float64
	// best is the element of times that is closest to an exported sale, and distance says how close.
	best, distance float64
}

// useLocalTimes gives a row without ids its local time, if its sale was exported and stored with
// that. The row then finds its sale like any other.
func useLocalTimes(tx *table.Tx, outcomes []Outcome) error {
	s := tx.Schema()
	layout := records.NewLayout(s)
	rows := zonedRows(s, layout, outcomes)
	isLocal := func(r *engine.ImportRecord) bool { return mayHaveLocalTimes(s, r) }
	if len(rows) == 0 || !slices.ContainsFunc(tx.Base().Imports, isLocal) {
		return nil
	}
	imports := engine.ImportsByID(tx.Base().Imports)
	var block engine.Rows
	for _, b := range tx.Base().Blocks {
		own := imports[b.ImportID]
		near := slices.DeleteFunc(slices.Clone(rows), func(r *zonedRow) bool {
			return !b.Times().MayOverlap(slices.Min(r.times)-records.Slack, slices.Max(r.times)+records.Slack)
		})
		if own.Open || own.Feedback || len(near) == 0 {
			continue
		}
		if err := tx.Read(b.Place, &block); err != nil {
			return err
		}
		local := isLocal(own)
		for i := range block.Len() {
			sale := records.Line{Row: block.Row(i), Aliases: block.Meta[i].Aliases, Vague: true}
			for _, r := range near {
				r.compare(layout, &sale, local)
			}
		}
	}
	timeAt, _ := s.Place(timeColumn(s))
	for _, r := range rows {
		if r.best != r.times[0] {
			r.Row[timeAt] = r.best
		}
	}
	return nil
}

func zonedRows(s *schemas.Schema, layout *records.Layout, outcomes []Outcome) (rows []*zonedRow) {
	zone := series.Zone(s.Zone())
	for _, o := range outcomes {
		for _, row := range o.Rows {
			at, dated := layout.Time(row)
			if !dated || o.guessed || layout.KindOf(row) != records.Day || !series.IsDate(at) {
				continue
			}
			times := []float64{at}
			offsets := []float64{offsetAt(at, zone), float64(o.Offsets[0]), float64(o.Offsets[1])}
			for _, offset := range offsets {
				if !slices.Contains(times, at+offset) {
					times = append(times, at+offset)
				}
			}
			if len(times) > 1 {
				rows = append(rows, &zonedRow{Line: records.Line{Row: row, Aliases: o.Aliases}, times: times,
					best: at, distance: math.Inf(1)})
			}
		}
	}
	return rows
}

// compare updates r.best with an exported sale, whose time may be a local one.
func (r *zonedRow) compare(layout *records.Layout, sale *records.Line, local bool) {
	sold, dated := layout.Time(sale.Row)
	times := r.times
	if !local {
		times = times[:1]
	}
	for _, at := range times {
		distance := math.Abs(sold - at)
		if dated && distance <= records.Slack && distance < r.distance && layout.SameSale(sale, &r.Line) {
			r.best = at
			r.distance = distance
		}
	}
}
