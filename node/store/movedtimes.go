package store

import (
	"fmt"
	"math"
	"strings"

	"choir.example/internal/doubt"
	"choir.example/model/data"
	"choir.example/node/store/internal/sorter"
)

// movedTimes counts the replaced rows that get another time. If most do, the key probably starts
// again in each export, and the file would replace other rows.
type movedTimes struct {
	column string // empty if the schema has no time
	at     int    // its place in a row
	rows   int
	first  int // number of the first such arriving row
}

func newMovedTimes(schema *data.Schema, sh *shape) (m movedTimes) {
	for k := range schema.Columns {
		if c := &schema.Columns[k]; c.Kind == data.Time {
			m.column, m.at = c.Name, sh.columns[c.Name][0]
		}
	}
	return m
}

// see notes that arriving row n replaces a stored one.
func (m *movedTimes) see(n int, before, after data.Row) {
	if m.column == "" || math.IsNaN(before[m.at]) || math.IsNaN(after[m.at]) ||
		data.TimeOf(before[m.at]).Equal(data.TimeOf(after[m.at])) {
		return
	}
	if m.rows++; m.rows == 1 || n < m.first {
		m.first = n
	}
}

// doubtKey returns an error or a warning if the file gives other times to most rows that it
// replaces. A file that leaves more rows as they are has a sound key, and only corrects some.
func (u *upsert) doubtKey(src *Source) (warnings []string, err error) {
	m, review := &u.moved, src.CSV.Review
	if review == nil || 2*m.rows <= u.counts.replaced || m.rows <= u.counts.unchanged {
		return nil, nil
	}
	d := doubt.Doubt{Kind: doubt.Keys, Level: doubt.Likely, Column: m.column,
		What: fmt.Sprintf("%d of the %d stored rows that the file replaces have another time, so the "+
			"key (%s) may be a row number", m.rows, u.counts.replaced, strings.Join(u.index.Columns, ", ")),
		Cure: "if its times are only in another zone, say which with --zone; if its keys start " +
			"again, give key: true to a further column, such as " + m.column}
	err = u.byKey.Each(func(r *sorter.Record) error {
		if _, n := splitKey(r[0], r[1]); n == m.first {
			d.Line = int(r[3])
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	if u.place != nil && *u.place != nil {
		d.Part, d.Line = (*u.place)(d.Line)
	}
	own := doubt.Review{Strict: review.Strict}
	warnings, err = own.Decide(src.Name, []doubt.Doubt{d}, src.CSV.AsIs)
	review.Warned = append(review.Warned, own.Warned...)
	return warnings, err
}
