package tryout

import (
	"fmt"
	"iter"
	"slices"
	"time"

	"choir.example/internal/data/history"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/series"
	"choir.example/internal/eval/scorecard"
)

// Series describes rows that form numeric time series, such as the daily sales of each item.
type Series struct {
	// Columns lists the columns whose values distinguish the series on a node. It is empty if each
	// node has a single series.
	Columns []string `json:"columns"`
	// number of most recent known rows of a series that the moving average reads
	Window  int    `json:"window"`
	Horizon string `json:"horizon"` // one step, unless the schema has a horizon
	// Forecasts compares the models that nodes would serve with the baselines.
	Forecasts []Forecast `json:"forecasts"`
	ByLead    *ByLead    `json:"by_lead,omitempty"` // only for totals

	step  time.Duration
	best  scorecard.Baseline
	shown []scorecard.Baseline // the baselines in Forecasts
}

// findSeries detects time series in records with a numeric label, and sets each record's series
// number. It returns nil if the records are not time series.
func (c Config) findSeries(records []*record) *Series {
	if c.Schema.LabelColumn().Kind != schemas.Numeric || c.Schema.Problem() == schemas.Totals ||
		areOrderLines(c.Schema, records) {
		return declaredSeries(c.Schema, records)
	}
	times := make([]float64, len(records))
	for i, r := range records {
		times[i] = unixSeconds(r.time)
	}
	nodes := series.DenseIDs(len(records), func(i int) string { return records[i].nodeKey })
	set := series.Find(nodes, times, c.keyColumns(records))
	if set == nil {
		return declaredSeries(c.Schema, records)
	}
	for i, r := range records {
		r.series = 1 + int(set.IDs[i])
	}
	return &Series{Columns: set.Columns, step: set.Step}
}

// declaredSeries is findSeries for irregular rows. Only a schema can declare them to be series.
func declaredSeries(s *schemas.Schema, records []*record) *Series {
	if !scorecard.IsSeries(s) {
		return nil
	}
	columns := schemas.EntityColumns(s, history.SeriesEntity(s))
	ids := series.DenseIDs(len(records), func(i int) string {
		id := fmt.Sprintln(records[i].nodeKey)
		for _, name := range columns {
			at, _ := s.Place(name)
			id += fmt.Sprintln(records[i].row[at])
		}
		return id
	})
	for i, r := range records {
		r.series = 1 + int(ids[i])
	}
	return &Series{Columns: append([]string{}, columns...)}
}

// areOrderLines reports whether the records form groups, most of which lie at a single time.
func areOrderLines(s *schemas.Schema, records []*record) bool {
	later := 0
	for _, r := range records {
		if r.time > r.start {
			later++
		}
	}
	return schemas.GroupIndex(s) >= 0 && 2*later < len(records)
}

// keyColumns yields the columns that may identify time series: first those of kind key, id,
// category or text, then those that the schema ignores, and last the boolean and numeric ones.
func (c Config) keyColumns(records []*record) iter.Seq[series.Column] {
	const maxIgnored = 20 // each takes a pass over the files
	s := schemas.WithoutHistoryColumns(c.Schema)
	ofKind := func(kinds ...schemas.Kind) (names []string) {
		for _, column := range s.Columns {
			if slices.Contains(kinds, column.Kind) && column.Part == "" && column.Name != s.Label {
				names = append(names, column.Name)
			}
		}
		return names
	}
	names := slices.Concat(ofKind(schemas.Key), ofKind(schemas.ID, schemas.Category, schemas.Text),
		s.Ignore[:min(len(s.Ignore), maxIgnored)], ofKind(schemas.Boolean, schemas.Numeric))
	return func(yield func(series.Column) bool) {
		for _, name := range names {
			from, to := s.Place(name)
			value := func(i int) string { return fmt.Sprint([]float64(records[i].row[from:to])) }
			if from == to {
				texts, err := c.readColumn(name, records)
				if err != nil { // files need not contain the columns that the schema ignores
					continue
				}
				value = func(i int) string { return texts[i] }
			}
			if !yield(series.Column{Name: name, Values: series.DenseIDs(len(records), value)}) {
				return
			}
		}
	}
}
