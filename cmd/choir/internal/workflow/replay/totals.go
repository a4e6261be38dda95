package replay

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"choir.example/internal/data/growth"
	"choir.example/internal/data/history"
	"choir.example/internal/data/records"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/totals"
)

// With schemas.History.Totals, nodes receive lines, but the replay scores totals. Each total is
// forecast once, at the lead time that package totals draws. Lines reach their node a horizon
// late, so no model has trained on a step after the origin of its forecast.

// periodTotals holds one node's totals in one period.
type periodTotals struct {
	queries []query
	times   []float64 // parallel to queries
	arrived []Row     // the totals of the lines that the node receives
}

// sumPeriods sets Batch.totals in every period. indexes[i] is the calendar index of period i.
func (f *File) sumPeriods(rows []timedRow, nodes, indexes []int) error {
	lines := make([][]timedRow, len(f.nodes))
	for i, r := range rows {
		lines[nodes[i]] = append(lines[nodes[i]], r)
	}
	for i := range f.periods {
		f.periods[i].totals = make([]periodTotals, len(f.nodes))
	}
	for node := range f.nodes {
		err := f.eachTotal(lines[node], func(q query, start float64) {
			// The zeros of a period without lines join the period before it.
			next, _ := slices.BinarySearch(indexes, f.calendar.index(start)+1)
			own := &f.periods[next-1].totals[node]
			own.queries, own.times = append(own.queries, q), append(own.times, start)
			if at, _ := slices.BinarySearch(indexes, f.calendar.index(f.due(start))); at < len(indexes) {
				own = &f.periods[at].totals[node]
				own.arrived = append(own.arrived, q.Row)
			}
		})
		if err != nil {
			return err
		}
	}
	// An unfinished last step has nothing to score.
	for f.ScoredPeriods() > 1 && !slices.ContainsFunc(f.periods[len(f.periods)-1].totals,
		func(t periodTotals) bool { return t.queries != nil }) {
		f.periods = f.periods[:len(f.periods)-1]
	}
	return nil
}

// eachTotal passes the query for each total of one node to `each`, with the start of its step.
func (f *File) eachTotal(lines []timedRow, each func(q query, start float64)) error {
	t := f.table
	job, rows, err := t.parseLines(lines)
	if err != nil {
		return err
	}
	table := totals.OfShop(job, time.Now(), f.days, rows)
	recipe := totals.NewRecipe(job)
	attributes := map[*totals.Series]Row{}
	for i, row := range rows {
		series, _ := recipe.Locate(table, row)
		attributes[series] = t.addAttributes(attributes[series], lines[i].Row)
	}
	setPlans, features := t.planSetter(job, lines, rows), history.NewRecipe(job).Features
	date, label := slices.Index(t.columns, timeColumn(job)), job.LabelColumn()
	at, _ := job.Place(timeColumn(job))
	for _, row := range recipe.Examples(table) {
		series, step := recipe.Locate(table, row)
		q := query{Row: slices.Clone(attributes[series]), features: slices.Clone(features(row)),
			naive: new(recipe.Naive(table, row)), table: table}
		// As elsewhere in a replay, a label above the schema's range counts in full.
		q.Row[t.label] = schemas.ToText(label, []float64{max(table.Total(series, step), label.Min)})
		q.Row[date] = table.Date(step)
		setPlans(q.Row, row)
		each(q, f.stepStart(row[at], 0))
	}
	return nil
}

// parseLines reads lines as rows of a job that has all their categories. Labels are not clamped.
func (t *table) parseLines(lines []timedRow) (job *schemas.Schema, rows []schemas.Row, _ error) {
	g := growth.New(schemas.WithHistoryColumns(t.schema))
	for _, line := range lines {
		rows = append(rows, make(schemas.Row, g.Schema().Values()))
		if err := t.parse(g, line.Row, rows[len(rows)-1]); err != nil {
			return nil, nil, err
		}
	}
	*g.Schema().LabelColumn() = *t.schema.LabelColumn()
	return g.Schema(), rows, nil
}

// addAttributes adds the ids and attributes of a line that its series still lacks.
func (t *table) addAttributes(series, line Row) Row {
	if series == nil {
		series = make(Row, len(t.columns))
	}
	for i, name := range t.columns {
		c := &t.schema.Columns[schemas.ColumnIndex(t.schema, name)]
		if i != t.label && (c.Feature() || c.Entity) {
			series[i] = cmp.Or(series[i], line[i])
		}
	}
	return series
}

// planSetter returns a function that copies the plans of a total to its query. It takes their texts
// from the lines, because a plan may be hashed.
func (t *table) planSetter(
	job *schemas.Schema, lines []timedRow, rows []schemas.Row,
) func(Row, schemas.Row) {
	type plan struct {
		field, place int
		texts        map[float64]string
	}
	var plans []plan
	for _, name := range job.History.Plans {
		p := plan{field: slices.Index(t.columns, name), texts: map[float64]string{}}
		p.place, _ = job.Place(name)
		for i, line := range lines {
			if text := line.Row[p.field]; text != "" {
				p.texts[rows[i][p.place]] = text
			}
		}
		plans = append(plans, p)
	}
	return func(r Row, total schemas.Row) {
		for _, p := range plans {
			r[p.field] = p.texts[total[p.place]]
		}
	}
}

// forecast returns what a node would serve for some totals. A mix reads the sales up to each
// forecast's origin, which the node has not received yet, so the replay mixes the node's release.
func (f *Fleet) forecast(ctx context.Context, node int, queries []query) ([]prediction, error) {
	var served struct {
		Versions [1]json.Number `json:"versions"`
	}
	if err := f.call(ctx, node, "", nil, &served); err != nil {
		return nil, err
	}
	version, err := served.Versions[0].Int64()
	if err != nil {
		return nil, fmt.Errorf("read the release of %s: %w", f.Members[node].Name, err)
	}
	release, err := f.freezeRelease(ctx, uint64(version))
	if err != nil {
		return nil, err
	}
	predictions := make([]prediction, len(queries))
	for i, q := range queries {
		if predictions[i], err = release.predict(f.table, node, q); err != nil {
			return nil, err
		}
	}
	return predictions, nil
}

// overlap starts an import with the last line of the previous one, as overlapping exports do. The
// node then knows that nothing was sold between the two.
func (m *Member) overlap(t *table, lines []Row) []Row {
	if len(lines) == 0 || t.schema.Problem() != schemas.Totals {
		return lines
	}
	if m.lastLine != nil {
		lines = append([]Row{m.lastLine}, lines...)
	}
	m.lastLine = slices.Clone(lines[len(lines)-1])
	numbered := records.HasOrderNumber(t.schema) && m.lastLine[t.group[0]] != ""
	if !t.schema.Keyed() && !numbered { // without an id, the table stores the line again
		m.lastLine[t.label] = "0"
	}
	return lines
}
