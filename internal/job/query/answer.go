package query

import (
	"encoding/json"
	"math/big"
	"slices"

	"choir.example/internal/data/schemas"
)

// A query that groups rows by a column has these two extra groups in its result. The "(other)"
// group has the rows whose category is not in the query's schema, or whose day is outside the
// query's range. The "(missing)" group has the rows with no value in the column.
const (
	Other   = "(other)"
	Missing = "(missing)"
)

// Answer is the result of a query, as stored by the coordinators. It includes the estimated
// quantiles, but not the histograms from which they were computed.
type Answer struct {
	Question string          `json:"question"`
	Nodes    int             `json:"nodes"` // number of nodes that responded
	Silent   []NonResponders `json:"not_answered"`
	Tables   []Table         `json:"tables"` // one table for each element of Question.Parts
}

// NonResponders is a group of nodes that all had the same reason for not responding to a query.
type NonResponders struct {
	Nodes  []string `json:"nodes"`
	Reason string   `json:"reason"`
}

// Table is one table of a query's result, as requested by one element of Question.Parts. It has a
// Cell for each group of rows that at least one node reported, in the schema's order.
type Table struct {
	By    []string `json:"by"`
	Cells []Cell   `json:"cells"`
}

// Cell holds the aggregates of one group of rows.
type Cell struct {
	// the value of each column in Table.By that this cell's rows share
	Group    []string        `json:"group"`
	Rows     int64           `json:"rows"`
	Nodes    int64           `json:"nodes"`
	Measures []MeasureResult `json:"measures,omitempty"`
}

// MeasureResult holds the count, sum, mean and quantiles of one column within one group of rows. If
// Values is 0, only Column is set.
type MeasureResult struct {
	Column string      `json:"column"`
	Values int64       `json:"values"` // number of values that are not missing
	Nodes  int64       `json:"nodes"`
	Sum    json.Number `json:"sum,omitempty"` // the exact sum, as a decimal number
	Mean   *float64    `json:"mean,omitempty"`
	// TooLarge is true if Sum and Mean are omitted because a value is 10^30 or more.
	TooLarge  bool       `json:"too_large,omitempty"`
	Quantiles []Quantile `json:"quantiles,omitempty"`
	// Withheld lists the requested percentiles that are omitted for privacy. The group has so few
	// rows that these percentiles would reveal its largest or smallest values.
	Withheld []float64 `json:"withheld_percents,omitempty"`
	// Coarse lists the requested percentiles that DropCoarse removed as too imprecise.
	Coarse []float64 `json:"coarse_percents,omitempty"`
}

// minTailCount is the minimum number of values that must lie on each side of a reported quantile.
// Without this limit, the 99th percentile of a small group of rows would reveal its largest value.
// Every reported group has at least MinOwners values, so its median is always allowed.
const minTailCount = MinOwners / 2

// Answer computes the query's result from the sum of the nodes' vectors. The caller fills in the
// fields Nodes and Silent.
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

// MaxRefinements is the maximum number of times that a query is repeated with finer bins.
const MaxRefinements = 8

// Refined returns a follow-up query that estimates the quantiles of an answer more precisely. The
// new query is a copy of q that requests finer histogram bins around those quantiles (see Zoom).
// Refined returns nil if all quantiles are within Tolerance, or if the new query would exceed
// MaxBytes.
//
// If a group has few values, a quantile can exceed Tolerance even though it is off by only half a
// position in the sorted values. Such a quantile causes at most one follow-up query. That query
// finds the exact quantile if the quantile has few decimal digits.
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

// ExceedsTolerance reports whether an estimated quantile is too imprecise. This is the case if its
// RankError exceeds Tolerance and also amounts to more than half a position in the sorted values.
func (m MeasureResult) ExceedsTolerance(q Quantile) bool {
	return q.RankError > Tolerance && q.RankError > .5/float64(m.Values)
}

// DropCoarse removes imprecise quantiles from the result (see ExceedsTolerance), because they can
// be far from any value in the data. Call Question.Refined first, because it needs the imprecise
// quantiles to build its follow-up query.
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
