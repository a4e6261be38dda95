package examples

import (
	"fmt"
	"testing"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
)

func TestRowsFromAWrongClockFollowThoseBeforeThem(t *testing.T) {
	for _, year := range []int{1970, 2035} {
		t.Run(fmt.Sprint(year), func(t *testing.T) {
			inYear2027(t, func(t *testing.T) {
				d, tables := newDiary(t, keyColumn), storetest.Tables(t, t.TempDir())
				table, err := tables.SetSchema("", d.table.Schema())
				check(t, err)
				d.table = table
				setClock := func(now func() time.Time) {
					check(t, tables.SetKeep(store.Keep{Now: now, Machine: now}))
				}
				d.add(0, numbers(0, 100))
				d.add(0, numbers(100, 200))
				setClock(func() time.Time { return time.Date(year, 6, 1, 0, 0, 0, 0, time.UTC) })
				d.add(0, numbers(200, 300))
				setClock(time.Now)
				d.add(0, numbers(300, 400))
				d.want(newest(25), numbers(300, 400))
				d.want(newest(50), numbers(200, 400))
			})
		})
	}
}

// A row's only date may be that of the customer's first visit. Feedback that arrives today still
// counts as new.
func TestFeedbackCountsFromItsArrival(t *testing.T) {
	inYear2027(t, func(t *testing.T) {
		d := newDiary(t, timeColumn)
		d.add(0, numbers(100, 400))
		var outcomes []store.Outcome
		for n := range 100 {
			outcomes = append(outcomes, store.Outcome{ID: fmt.Sprint(n),
				Rows: []schemas.Row{{float64(n), float64(year1996 + 60*n), 1}}})
		}
		_, err := d.table.AddOutcomes(outcomes, false, time.Now())
		check(t, err)
		time.Sleep(time.Hour)
		d.want(newest(50), append(numbers(0, 100), numbers(300, 400)...))
	})
}
