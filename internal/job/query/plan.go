package query

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"

	"choir.example/internal/data/schemas"
)

// Limits on the size of a query. They ensure that all quantile histograms, including the refined
// ones (see Zoom), fit on a node with the minimum memory setting.
const (
	maxBy = 2
	// maxAggregates limits the total number of aggregates in a query's result. Each group of rows
	// (cell) has one aggregate for its row count, and one for each column that the query
	// summarises.
	maxAggregates = 1 << 15
	maxQuantiles  = 1000 // maximum number of quantiles in the whole result
	// maxBins is the maximum total number of histogram bins for estimating quantiles. The finer
	// bins of a follow-up query (see Zoom) have a separate limit of the same size.
	maxBins = 1 << 18
)

// ErrTooLarge is returned for a query with too many cells or quantiles.
var ErrTooLarge = errors.New("the query is too large")

// Plan is a validated query, together with the layout of the integer vector that each node sends in
// response. It is safe for concurrent use.
//
// The vector contains, in this order:
//
//   - the result tables (see [Part]), each with one cell per group of rows
//   - the histograms for estimating quantiles
//   - any finer histograms that the query requests (see [Zoom])
//
// A cell starts with a node count and a row count. For each summarised column (see [Measure]), it
// then holds a node count, a value count and optionally a sum.
type Plan struct {
	Question
	Schema *schemas.Schema

	columns map[string]bool
	filters []filter
	parts   []part
	// total number of aggregates: one per result cell, plus one per Measure in each cell
	aggregates int
	sketches   []sketch
	length     int
}

type filter struct {
	column *schemas.Column
	// passes[v] is true if rows with the value v in this column match the filter.
	passes []bool
}

// axis describes how a query groups rows by one column. There is one group for each category in the
// schema, or for each day in the query's range. Two more groups follow: one for all other values,
// and one for missing values.
type axis struct {
	column *schemas.Column
	listed int
}

func (a axis) groups() int { return a.listed + 2 }

type part struct {
	axes           []axis
	measures       []measure
	cells          int
	at             int // offset of this result table's first cell in the response vector
	width          int // number of vector elements per cell of this result table
	firstAggregate int // number of aggregates in all earlier result tables
	sketch         int // index in Plan.sketches of this result table's first quantile sketch
	sketches       int // number of quantile sketches per cell of this result table
}

type measure struct {
	Measure
	column *schemas.Column
	at     int // offset of this column's counts and sum within a result cell
	sketch int // index of this column's quantile sketch among those of one result cell
}

// These constants are offsets within a result cell of a query's response vector. A cell holds a
// node count, a row count and then its remaining values. The section for each summarised column
// within a cell uses the same offsets.
const (
	offsetNodes = iota
	offsetCount
	offsetRest
)

// Parse decodes a query and validates it against the schema that accompanies it.
func Parse(question []byte, schema *schemas.Schema) (*Plan, error) {
	q, err := Decode(question)
	if err != nil {
		return nil, err
	}
	return q.Plan(schema)
}

// Plan validates the query against a schema, and computes the layout of the vector that each node
// sends in response.
func (q *Question) Plan(schema *schemas.Schema) (*Plan, error) {
	if schema == nil || len(q.Parts) == 0 {
		return nil, errors.New("a query requires a schema and at least one aggregate")
	}
	p := &Plan{Question: *q, Schema: schema, columns: map[string]bool{}}
	if err := cmp.Or(q.Within.check(), q.Days.check(), p.addFilters()); err != nil {
		return nil, err
	}
	sketches, quantiles := 0, 0
	for i, requested := range q.Parts {
		if q.Describes && len(requested.By) != min(i, 1) {
			return nil, errors.New("invalid query for a table summary: the first result must be " +
				"ungrouped, and each later result must group by exactly one column")
		}
		part, err := p.partOf(requested)
		if err != nil {
			return nil, err
		}
		part.at, part.firstAggregate, part.sketch = p.length, p.aggregates, sketches
		if part.cells > (maxAggregates-p.aggregates)/(1+len(part.measures)) {
			return nil, fmt.Errorf("%w: it computes more than %d aggregates in total",
				ErrTooLarge, maxAggregates)
		}
		for _, m := range part.measures {
			quantiles += part.cells * len(m.Percents)
		}
		p.aggregates += part.cells * (1 + len(part.measures))
		p.length, sketches = p.length+part.cells*part.width, sketches+part.cells*part.sketches
		p.parts = append(p.parts, part)
	}
	if quantiles > maxQuantiles {
		return nil, fmt.Errorf("%w: it has %d quantiles over all cells; expected at most %d", ErrTooLarge,
			quantiles, maxQuantiles)
	}
	p.addSketches(sketches)
	return p, p.addZooms(quantiles)
}

// Len returns the length of the vector that a node sends in response to the query.
func (p *Plan) Len() int { return p.length }

// read looks up a column, records that the query uses it, and validates it with the given check.
func (p *Plan) read(name string, as columnCheck) (*schemas.Column, error) {
	c, err := column(p.Schema, name)
	if err != nil {
		return nil, err
	}
	p.columns[name] = true
	return c, as(c)
}

func (p *Plan) addFilters() error {
	for _, f := range p.Where {
		if p.columns[f.Column] {
			return fmt.Errorf("column %s has two filters", f.Column)
		}
		c, err := p.read(f.Column, checkFilterable)
		if err != nil {
			return err
		}
		passes := make([]bool, axis{c, len(columnValues(c))}.groups())
		for _, v := range f.Values {
			i := slices.Index(columnValues(c), v)
			if i < 0 {
				return &UnknownError{fmt.Sprintf("column %s does not list the value %.60q", c.Name, v),
					v, columnValues(c)}
			}
			passes[i] = true
		}
		p.filters = append(p.filters, filter{c, passes})
	}
	if p.Within == nil {
		return nil
	}
	if TimeColumn(p.Schema) == "" {
		return fmt.Errorf("table %s has no column of kind time, so its rows cannot be filtered by day",
			p.Schema.Name)
	}
	_, err := p.read(TimeColumn(p.Schema), checkGroupable)
	return err
}

func (p *Plan) partOf(requested Part) (part, error) {
	out := part{cells: 1, width: offsetRest}
	if len(requested.By) > maxBy || len(requested.By) == maxBy && requested.By[0] == requested.By[1] {
		return out, fmt.Errorf("a query can group by at most %d columns, which must be different", maxBy)
	}
	for _, name := range requested.By {
		c, err := p.read(name, checkGroupable)
		if err != nil {
			return out, err
		}
		a := axis{c, len(columnValues(c))}
		if c.Kind == schemas.Time {
			if p.Days == nil {
				return out, errors.New("a query that groups by day requires a range of days")
			}
			// Cap the number of days to avoid an overflow. A query with more days is rejected as
			// too large anyway.
			a.listed = min(p.Days.Last-p.Days.First+1, maxAggregates)
		}
		out.axes, out.cells = append(out.axes, a), out.cells*a.groups()
	}
	for _, m := range requested.Measures {
		c, err := p.read(m.Column, checkMeasurable)
		if err != nil {
			return out, err
		}
		if slices.ContainsFunc(m.Percents, func(x float64) bool { return !(x >= 1 && x <= 99) }) {
			return out, errors.New("quantiles must be between 1 and 99 percent, because the extremes " +
				"would reveal single rows")
		}
		out.measures = append(out.measures, measure{m, c, out.width, out.sketches})
		out.width += offsetRest
		if m.Sum {
			out.width += sumLen
		}
		if len(m.Percents) > 0 {
			out.sketches++
		}
	}
	return out, nil
}

// addSketches adds n histograms for estimating quantiles to the response vector, and divides the
// maxBins bins equally among them. All histograms of one Measure have the same bin edges.
func (p *Plan) addSketches(n int) {
	p.sketches = make([]sketch, n)
	for _, part := range p.parts {
		for _, m := range part.measures {
			if len(m.Percents) == 0 {
				continue
			}
			edges := edgesFor(m.column, maxBins/n)
			for cell := range part.cells {
				p.sketches[part.sketchOf(cell, m)] = sketch{p.addHistogram(edges)}
			}
		}
	}
}

func (p *part) sketchOf(cell int, m measure) int { return p.sketch + cell*p.sketches + m.sketch }

func (p *Plan) addZooms(maxN int) error {
	if len(p.Zooms) > maxN {
		return errors.New("the query has too many quantile refinements; expected at most one per " +
			"quantile")
	}
	for _, z := range p.Zooms {
		i, from, to := z[0], z[1], z[2]
		if i != math.Trunc(i) || i < 0 || i >= float64(len(p.sketches)) || !(from < to) {
			return errors.New("a quantile refinement in the query has an invalid sketch index or an " +
				"empty range")
		}
		edges := edgesBetween(from, to, min(maxBins/len(p.Zooms), maxZoomBins))
		p.sketches[int(i)] = append(p.sketches[int(i)], p.addHistogram(edges))
	}
	return nil
}

// addHistogram reserves space at the end of the response vector for a histogram with the given bin
// edges.
func (p *Plan) addHistogram(edges []float64) histogram {
	h := histogram{edges, p.length}
	p.length += h.bins()
	return h
}

// FitDays sets q.Days to the longest range of days that keeps the query within its size limits. The
// range ends on the day `last` and covers at most ten years.
func (q *Question) FitDays(schema *schemas.Schema, last int) {
	for n := 3660; ; n -= 1 + n/8 {
		q.Days = &Days{max(last-n+1, AllDays().First), last}
		if _, err := q.Plan(schema); n == 1 || !errors.Is(err, ErrTooLarge) {
			return
		}
	}
}
