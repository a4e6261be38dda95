package store

import (
	"fmt"
	"math"
	"strings"

	"choir.example/internal/doubt"
	"choir.example/model/data"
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

// doubtKey returns a doubt if the file gives other times to most rows that it replaces. A file that
// leaves more rows as they are has a sound key, and only corrects some. Its line is that of news.
func (u *upsert) doubtKey() []doubt.Doubt {
	m := &u.moved
	if 2*m.rows <= u.counts.replaced || m.rows <= u.counts.unchanged {
		return nil
	}
	key := strings.Join(u.index.Columns, ", ")
	return []doubt.Doubt{{Kind: doubt.Keys, Level: doubt.Likely, Column: m.column, Line: m.first + 1,
		What: fmt.Sprintf("%d of the %d stored rows that the file replaces have another time, so the "+
			"key (%s) may be a row number", m.rows, u.counts.replaced, key),
		Cure: "if its times are only in another zone, say which with --zone; if its keys start " +
			"again, give key: true to a further column, such as " + m.column}}
}
