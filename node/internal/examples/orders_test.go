package examples

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/review"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
)

func newOrders(t *testing.T) *diary {
	d := &diary{t, storetest.Open(t, t.TempDir()), poolOf(plenty), true}
	check(t, d.table.SetSchema(nodetest.ParseSchema(t, `{"name":"orders","unit":"row","label":"y",
		"labelDelay":"30d","columns":[{"name":"n","kind":"numeric","max":999,"key":true},
		{"name":"order","kind":"key","group":true},{"name":"at","kind":"time"},
		{"name":"y","kind":"boolean"}]}`)))
	return d
}

// export imports lines into a split. Line n belongs to order n/10, and is ages[n] days old.
func (d *diary) export(part store.Part, ages map[int]int) {
	csv := "n,order,at,y\n"
	for n := range 1000 {
		if age, has := ages[n]; has {
			at := time.Now().AddDate(0, 0, -age).Format(time.DateOnly)
			csv += fmt.Sprintf("%d,o%d,%s,%d\n", n, n/10, at, n%2)
		}
	}
	storetest.Import(d.t, d.table, part, csv)
}

func wantLines(t *testing.T, what string, got []int, want ...int) {
	t.Helper()
	slices.Sort(got)
	if !slices.Equal(got, want) {
		t.Errorf("%s: lines %v, want %v", what, got, want)
	}
}

func TestWaitingAndStraddlingRowsAreNotEvaluated(t *testing.T) {
	inYear2027(t, func(t *testing.T) {
		d := newOrders(t)
		d.export(store.Train, map[int]int{10: 60, 20: 0})
		d.export(store.Validation, map[int]int{5: 0, 11: 60, 21: 60, 30: 60, 31: 60, 40: 1})
		r := d.reader(review.Window{}, review.Window{})
		wantLines(t, "training", d.read(r, store.Train), 10)
		wantLines(t, "validation", d.read(r, store.Validation), 30, 31)
		if _, n, err := r.Statistics(100); err != nil || n != 1 {
			t.Errorf("statistics of %d rows: %v", n, err)
		}
	})
}

func TestPrivateJobsUseTheTimeOfArrival(t *testing.T) {
	inYear2027(t, func(t *testing.T) {
		d := newOrders(t)
		d.export(store.Train, map[int]int{10: 40, 20: 35, 30: 20})
		time.Sleep(20 * 24 * time.Hour)
		for _, days := range []func(time.Time) int{nil, func(time.Time) int { return 0 }} {
			p, err := d.reader(review.Window{}, review.Window{}).Private(fedavg.Privacy{}, days)
			check(t, err)
			var got []int
			check(t, p.inOrder(10, func(rows []schemas.Row) error {
				for _, row := range rows {
					got = append(got, int(row[0]))
				}
				return nil
			}))
			wantLines(t, fmt.Sprint(p.n, " private rows"), got, 10, 20)
		}
	})
}

func TestRowsArriveWhenTheyMature(t *testing.T) {
	inYear2027(t, func(t *testing.T) {
		d, mark := newOrders(t), Mark{}
		arrivals := func() (got []int) {
			time.Sleep(time.Hour)
			r := d.reader(review.Window{}, review.Window{})
			_, err := r.Arrivals(mark, time.Now(), 100, func(rows []schemas.Row, _ [][]int32) error {
				for _, row := range rows {
					got = append(got, int(row[0]))
				}
				return nil
			})
			check(t, err)
			mark, err = r.LastArrival()
			check(t, err)
			return got
		}
		d.export(store.Train, map[int]int{10: 0, 20: 10, 30: 40, 40: 50})
		wantLines(t, "first export", arrivals(), 30, 40)
		lastRun := review.Window{At: time.Now().UnixMilli(), Newest: review.WholePPM}
		time.Sleep(25 * 24 * time.Hour)
		d.export(store.Train, map[int]int{10: 25, 20: 35, 30: 65, 40: 75, 50: 0})
		wantLines(t, "second export", arrivals(), 20)
		if ages, err := d.reader(lastRun, lastRun).Ages(); err != nil || ages.New != 1 {
			t.Errorf("%+v, %v", ages, err)
		}
		wantLines(t, "no export", arrivals())
	})
}
