package query

import (
	"encoding/json"
	"math/big"
	"slices"

	"choir.example/internal/data/schemas"
)

// Names of the groups for values that the question's schema does not list or days outside its
// range, and for missing values.
const (
	Other   = "(other)"
	Missing = "(missing)"
)

// Answer is what the coordinators keep of a query. It holds no sketches.
type Answer struct {
	Question string          `json:"question"`
	Nodes    int             `json:"nodes"` // that answered
	Silent   []NonResponders `json:"not_answered"`
	Tables   []Table         `json:"tables"` // one for each part
}

// NonResponders are nodes that did not answer for one reason.
type NonResponders struct {
	Nodes  []string `json:"nodes"`
	Reason string   `json:"reason"`
}

// Table has the cells of a part that some node told of, in the schema's order.
type Table struct {
	By    []string `json:"by"`
	Cells []Cell   `json:"cells"`
}

// Cell has the figures of a group of rows.
type Cell struct {
	Group    []string        `json:"group"` // a value for each column of By
	Rows     int64           `json:"rows"`
	Nodes    int64           `json:"nodes"`
	Measures []MeasureResult `json:"measures,omitempty"`
}

// MeasureResult has the figures of a measure in a cell. Without values it has no further ones.
type MeasureResult struct {
	Column string      `json:"column"`
	Values int64       `json:"values"` // that are not missing
	Nodes  int64       `json:"nodes"`
	Sum    json.Number `json:"sum,omitempty"` // with all its digits
	Mean   *float64    `json:"mean,omitempty"`
	// there is neither sum nor mean, because a value is 10^30 or more
	TooLarge  bool       `json:"too_large,omitempty"`
	Quantiles []Quantile `json:"quantiles,omitempty"`
	// percents that have no quantile, because it would be among the cell's most extreme values
	Withheld []float64 `json:"withheld_percents,omitempty"`
	// percents whose quantiles DropCoarse has removed
	Coarse []float64 `json:"coarse_percents,omitempty"`
}

// minTailCount is how many values a quantile must lie from both ends of its cell. Otherwise p99 of
// a small cell would be its largest row. Every cell has enough values for a median.
const minTailCount = MinOwners / 2

// Answer reads the sum of the nodes' vectors. The caller adds which nodes these were.
func (p *Plan) Answer(sum []int64) *Answer {
	a := &Answer{Question: p.String(), Silent: []NonResponders{}}
	for i, part := range p.parts {
		table := Table{By: append([]string{}, p.Parts[i].By...), Cells: []Cell{}}
		for cell := range part.cells {
			own := sum[part.at+cell*part.width:]
			if own[offsetCount] <= 0 {
				continue
			}
			c := Cell{Group: p.groupOf(part, cell), Rows: own[offsetCount], Nodes: own[offsetNodes]}
			for _, m := range part.measures {
				c.Measures = append(c.Measures, p.measureResult(m, own[m.at:], sum, part.sketchOf(cell, m)))
			}
			table.Cells = append(table.Cells, c)
		}
		a.Tables = append(a.Tables, table)
	}
	return a
}

func (p *Plan) groupOf(part part, cell int) []string {
	names := make([]string, len(part.axes))
	for k, a := range slices.Backward(part.axes) {
		switch group := cell % a.groups(); {
		case group == a.listed:
			names[k] = Other
		case group > a.listed:
			names[k] = Missing
		case a.column.Kind == schemas.Time:
			names[k] = Date(p.Days.First + group)
		default:
			names[k] = columnValues(a.column)[group]
		}
		cell /= a.groups()
	}
	return names
}

func (p *Plan) measureResult(m measure, own, sum []int64, sketch int) MeasureResult {
	out := MeasureResult{Column: m.Column}
	if own[offsetCount] <= 0 {
		return out
	}
	out.Values, out.Nodes = own[offsetCount], own[offsetNodes]
	if m.Sum {
		if all := total(own[offsetRest:]); all == nil {
			out.TooLarge = true
		} else {
			out.Sum = json.Number(formatExact(all))
			mean, _ := all.Quo(all, big.NewRat(out.Values, 1)).Float64()
			out.Mean = &mean
		}
	}
	for _, percent := range m.Percents {
		if min(percent, 100-percent)*float64(out.Values) < 100*minTailCount {
			out.Withheld = append(out.Withheld, percent)
			continue
		}
		out.Quantiles = append(out.Quantiles,
			p.sketches[sketch].quantile(sketch, sum, out.Values, percent))
	}
	return out
}

// MaxRefinements is how often a question may be asked again with finer bins.
const MaxRefinements = 8

// Refined returns the question with the zooms that the answer calls for. It returns nil if all
// quantiles are within Tolerance, or the zooms would not fit into the log.
//
// Among few values, half a value is more than Tolerance. Such a quantile is refined once, which
// finds the very value if it is an ordinary decimal.
func (q *Question) Refined(a *Answer) *Question {
	next, needed := *q, false
	next.Zooms = nil
	for _, t := range a.Tables {
		for _, c := range t.Cells {
			for _, m := range c.Measures {
				for _, x := range m.Quantiles {
					if x.Zoom == nil {
						continue
					}
					needed = needed || x.RankError > Tolerance && (len(q.Zooms) == 0 || m.ExceedsTolerance(x))
					if !slices.Contains(next.Zooms, *x.Zoom) {
						next.Zooms = append(next.Zooms, *x.Zoom)
					}
				}
			}
		}
	}
	if !needed || len(next.Encode()) > MaxBytes {
		return nil
	}
	return &next
}

// ExceedsTolerance reports whether a quantile may be off by more than Tolerance, and by more than
// half a value.
func (m MeasureResult) ExceedsTolerance(q Quantile) bool {
	return q.RankError > Tolerance && q.RankError > .5/float64(m.Values)
}

// DropCoarse removes the quantiles that miss their rank, since their values can be far from any
// row's. Refined needs them, so call it first.
func (a *Answer) DropCoarse() {
	for _, t := range a.Tables {
		for _, c := range t.Cells {
			for i := range c.Measures {
				m := &c.Measures[i]
				for _, q := range m.Quantiles {
					if m.ExceedsTolerance(q) {
						m.Coarse = append(m.Coarse, q.Percent)
					}
				}
				m.Quantiles = slices.DeleteFunc(m.Quantiles, m.ExceedsTolerance)
			}
		}
	}
}
