package examples

import (
	"slices"
	"testing"
	"time"

	"choir.example/internal/data/schemas"
)

func TestEachRowArrivesOnce(t *testing.T) {
	inYear2027(t, func(t *testing.T) {
		d := newDiary(t, keyColumn)
		var mark Mark
		var layout OrderCache
		want := func(what string, maxRows int, want []int) {
			t.Helper()
			r, err := d.pool.Incremental(d.table, d.table.Schema(), &layout)
			check(t, err)
			defer r.Close()
			var got []int
			_, failed := r.Arrivals(mark, time.Now().Add(time.Hour), maxRows,
				func(rows []schemas.Row, _ [][]int32) error {
					for _, row := range rows {
						got = append(got, int(row[0]))
					}
					return nil
				})
			check(t, failed)
			slices.Sort(got)
			if !slices.Equal(got, want) {
				t.Errorf("%s: got %d rows, want %d", what, len(got), len(want))
			}
			mark, err = r.LastArrival()
			check(t, err)
		}
		want("an empty table", 1e6, nil)
		d.put(0, numbers(0, 3000))
		want("the first import", 1e6, numbers(0, 3000))
		want("nothing new", 1e6, nil)
		d.add(0, numbers(3000, 3100))
		want("in the same second", 1e6, numbers(3000, 3100))
		d.add(1, numbers(2000, 3200))
		want("with changed rows", 1e6, numbers(3100, 3200))
		d.add(0, numbers(3200, 3300))
		d.add(0, numbers(3300, 3350))
		want("too many", 50, numbers(3300, 3350))
	})
}
