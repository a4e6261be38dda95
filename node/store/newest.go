package store

import (
	"math"
	"slices"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/model/data"
)

// newestTime returns the latest time in the last block of rows; zero if there is none. daily says
// that this block, or the last of one of the imports before, has another day within a few weeks.
func (sn *Snapshot) newestTime() (newest time.Time, daily bool) {
	blocks := sn.state.inOrder()
	if len(blocks) == 0 {
		return newest, false
	}
	last := blocks[len(blocks)-1]
	times := sn.times(last)
	if len(times) == 0 {
		return newest, false
	}
	newest = slices.MaxFunc(times, time.Time.Compare)
	const day, weeks = 23 * time.Hour, 20 * 24 * time.Hour // summer time begins with a short day
	otherDay := func(t time.Time) bool {
		apart := newest.Sub(t).Abs()
		return apart >= day && apart < weeks
	}
	daily = slices.ContainsFunc(times, otherDay)
	owner, left := last.owner, 25 // a day may come as a file for each hour
	for _, b := range slices.Backward(blocks) {
		if daily || left == 0 {
			break
		}
		if b.owner != owner {
			daily, owner, left = slices.ContainsFunc(sn.times(b), otherDay), b.owner, left-1
		}
	}
	return newest, daily
}

// times returns the times of a block's visible rows.
func (sn *Snapshot) times(b *block) (all []time.Time) {
	schema := sn.Schema()
	if schema == nil {
		return nil
	}
	k := slices.IndexFunc(schema.Columns, func(c schemas.Column) bool { return c.Kind == schemas.Time })
	var rows Batch
	if k < 0 || sn.read(b, &rows) != nil { // damage must not stop an import
		return nil
	}
	at := sn.state.shape.columns[schema.Columns[k].Name][0]
	for i := range rows.Len() {
		if x := rows.Row(i)[at]; rows.Meta[i].Hidden == 0 && !math.IsNaN(x) {
			all = append(all, data.TimeOf(x))
		}
	}
	return all
}
