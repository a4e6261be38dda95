package store

import (
	"math"
	"slices"
	"time"

	"choir.example/model/data"
)

// newestTime returns the latest time in the last block of rows; zero if there is none.
func (sn *Snapshot) newestTime() (newest time.Time) {
	schema := sn.Schema()
	if schema == nil {
		return newest
	}
	k := slices.IndexFunc(schema.Columns, func(c data.Column) bool { return c.Kind == data.Time })
	var rows Batch
	blocks := sn.state.inOrder()
	if k < 0 || len(blocks) == 0 || sn.read(blocks[len(blocks)-1], &rows) != nil {
		return newest // damage must not stop an import
	}
	at := sn.state.shape.columns[schema.Columns[k].Name][0]
	for i := range rows.Len() {
		x := rows.Row(i)[at]
		if rows.Meta[i].Hidden == 0 && !math.IsNaN(x) && data.TimeOf(x).After(newest) {
			newest = data.TimeOf(x)
		}
	}
	return newest
}
