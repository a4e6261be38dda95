package query

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"

	"choir.example/internal/data/schemas"
)

// Limits of a question. A node with the least memory has room for all sketches and zooms.
const (
	maxBy         = 2
	maxAggregates = 1 << 15 // cells and their measures
	maxQuantiles  = 1000    // in all cells
	maxBins       = 1 << 18 // of all sketches; their zooms have as many again
)

// ErrTooLarge says that a question has too many cells or quantiles.
var ErrTooLarge = errors.New("the question is too large")

// Plan is a checked question with the layout of its vector. The vector has, part by part and cell
// by cell: the numbers of nodes and rows, and for each measure the numbers of nodes and values and
// perhaps a sum. Then come the sketches, and then their zooms. It is safe for concurrent use.
type Plan struct {
	Question
	Schema *schemas.Schema

	columns    map[string]bool
	filters    []filter
	parts      []part
	aggregates int // cells and their measures
	sketches   []sketch
	length     int
}

type filter struct {
	column *schemas.Column
	passes []bool // by group of an axis
}

// axis sorts rows into groups by one column: one for each listed value or day, then one for other
// values, and one for missing ones.
type axis struct {
	column *schemas.Column
	listed int
}

func (a axis) groups() int { return a.listed + 2 }

type part struct {
	axes           []axis
	measures       []measure
	cells          int
	at             int // place of its first cell in the vector
	width          int // of a cell
	firstAggregate int // number of its first cell among the plan's figures
	sketch         int // number of its first sketch
	sketches       int // in a cell
}

type measure struct {
	Measure
	column *schemas.Column
	at     int // place in its cell
	sketch int // number among its cell's sketches
}

// Places in a cell, and in each of its measures.
const (
	offsetNodes = iota
	offsetCount
	offsetRest
)

// Parse checks an encoded question against the schema that it comes with.
func Parse(question []byte, schema *schemas.Schema) (*Plan, error) {
	q, err := Decode(question)
	if err != nil {
		return nil, err
	}
	return q.Plan(schema)
}

// Plan checks the question against a schema, and lays out its vector.
func (q *Question) Plan(schema *schemas.Schema) (*Plan, error) {
	if schema == nil || len(q.Parts) == 0 {
		return nil, errors.New("a question needs a schema, and something to count")
	}
	p := &Plan{Question: *q, Schema: schema, columns: map[string]bool{}}
	if err := cmp.Or(q.Within.check(), q.Days.check(), p.addFilters()); err != nil {
		return nil, err
	}
	sketches, quantiles := 0, 0
	for i, requested := range q.Parts {
		if q.Describes && len(requested.By) != min(i, 1) {
			return nil, errors.New("a description has a part for all rows, then parts by one column")
		}
		part, err := p.partOf(requested)
		if err != nil {
			return nil, err
		}
		part.at, part.firstAggregate, part.sketch = p.length, p.aggregates, sketches
		if part.cells > (maxAggregates-p.aggregates)/(1+len(part.measures)) {
			return nil, fmt.Errorf("%w: it has more than %d cells and measures in them",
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
		return nil, fmt.Errorf("%w: its cells have %d quantiles, want at most %d", ErrTooLarge,
			quantiles, maxQuantiles)
	}
	p.addSketches(sketches)
	return p, p.addZooms(quantiles)
}

// Len returns the length of the vector.
func (p *Plan) Len() int { return p.length }

// read returns a column that the question uses.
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
		return fmt.Errorf("table %s has no column of kind time, so its rows have no days",
			p.Schema.Name)
	}
	_, err := p.read(TimeColumn(p.Schema), checkGroupable)
	return err
}

func (p *Plan) partOf(requested Part) (part, error) {
	out := part{cells: 1, width: offsetRest}
	if len(requested.By) > maxBy || len(requested.By) == maxBy && requested.By[0] == requested.By[1] {
		return out, fmt.Errorf("a question groups by at most %d columns, which must differ", maxBy)
	}
	for _, name := range requested.By {
		c, err := p.read(name, checkGroupable)
		if err != nil {
			return out, err
		}
		a := axis{c, len(columnValues(c))}
		if c.Kind == schemas.Time {
			if p.Days == nil {
				return out, errors.New("a question by day needs a range of days")
			}
			a.listed = min(p.Days.Last-p.Days.First+1, maxAggregates) // more are too many anyway
		}
		out.axes, out.cells = append(out.axes, a), out.cells*a.groups()
	}
	for _, m := range requested.Measures {
		c, err := p.read(m.Column, checkMeasurable)
		if err != nil {
			return out, err
		}
		if slices.ContainsFunc(m.Percents, func(x float64) bool { return !(x >= 1 && x <= 99) }) {
			return out, errors.New("quantiles lie between 1 and 99 percent; the extremes are single rows")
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

// addSketches shares the bins among n sketches. Those of one measure have the same edges.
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
		return errors.New("the question has more zooms than quantiles")
	}
	for _, z := range p.Zooms {
		i, from, to := z[0], z[1], z[2]
		if i != math.Trunc(i) || i < 0 || i >= float64(len(p.sketches)) || !(from < to) {
			return errors.New("a zoom names no sketch, or no range")
		}
		edges := edgesBetween(from, to, min(maxBins/len(p.Zooms), maxZoomBins))
		p.sketches[int(i)] = append(p.sketches[int(i)], p.addHistogram(edges))
	}
	return nil
}

// addHistogram appends a histogram to the vector.
func (p *Plan) addHistogram(edges []float64) histogram {
	h := histogram{edges, p.length}
	p.length += h.bins()
	return h
}

// FitDays sets Days to as many days up to last as the limits allow, and to at most ten years.
func (q *Question) FitDays(schema *schemas.Schema, last int) {
	for n := 3660; ; n -= 1 + n/8 {
		q.Days = &Days{max(last-n+1, AllDays().First), last}
		if _, err := q.Plan(schema); n == 1 || !errors.Is(err, ErrTooLarge) {
			return
		}
	}
}
