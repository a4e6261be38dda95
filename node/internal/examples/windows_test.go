package examples

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/data/samples"
	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/review"
	"choir.example/internal/testutil/tier"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
)

// diary is a table whose rows are numbered from oldest to newest. Every fifth row is a validation
// row.
type diary struct {
	t     testing.TB
	table *store.Store
	pool  *Pool
	dated bool
}

const (
	timeColumn = `{"name":"at","kind":"time"},`
	keyColumn  = `{"name":"id","kind":"id","max":1e6,"key":true,"required":true},`
	year1996   = 820_454_400
)

func newDiary(t testing.TB, columns string) *diary {
	d := &diary{t, storetest.Open(t, t.TempDir()), poolOf(plenty), strings.Contains(columns, "time")}
	check(t, d.table.SetSchema(nodetest.ParseSchema(t, `{"name":"diary","unit":"row","label":"y",
		"columns":[{"name":"n","kind":"numeric","max":1e9},`+columns+`{"name":"y","kind":"boolean"}]}`)))
	return d
}

// inYear2027 runs a test in virtual time.
func inYear2027(t *testing.T, test func(*testing.T)) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(27 * 366 * 24 * time.Hour)
		test(t)
	})
}

func numbers(from, to int) (all []int) {
	for n := from; n < to; n++ {
		all = append(all, n)
	}
	return all
}

// add calls put and then advances time by an hour.
func (d *diary) add(label int, rows []int) {
	d.put(label, rows)
	time.Sleep(time.Hour)
}

// put imports rows in the given order. The time of row n is n minutes after the start of 1996.
func (d *diary) put(label int, rows []int) {
	for i, part := range []store.Part{store.Train, store.Validation} {
		var csv []byte
		for _, c := range d.table.Schema().Columns {
			csv = append(append(csv, c.Name...), ',')
		}
		csv[len(csv)-1] = '\n'
		header := len(csv)
		for _, n := range rows {
			if n%5/4 != i {
				continue
			}
			csv = fmt.Appendf(csv, "%d,", n)
			if d.dated {
				csv = fmt.Appendf(csv, "%d,", year1996+60*n)
			} else if d.table.Schema().Keyed() {
				csv = fmt.Appendf(csv, "%d,", n)
			}
			csv = fmt.Appendf(csv, "%d\n", label)
		}
		if len(csv) > header {
			storetest.Import(d.t, d.table, part, string(csv))
		}
	}
}

func (d *diary) reader(train, judge review.Window) *Reader {
	r, err := d.pool.Round(d.table, d.table.Schema())
	check(d.t, err)
	d.t.Cleanup(r.Close)
	r.SetWindows(train, judge)
	return r
}

func (d *diary) read(r *Reader, part store.Part) (all []int) {
	s, err := r.used(part)
	check(d.t, err)
	check(d.t, s.inOrder(100, func(rows []schemas.Row) error {
		for _, row := range rows {
			all = append(all, int(row[0]))
		}
		return nil
	}))
	if len(all) != s.n {
		d.t.Errorf("read %d rows, counted %d", len(all), s.n)
	}
	return all
}

// want checks the rows of both splits in a window, using both the existing pool and a new one.
func (d *diary) want(w review.Window, want []int) {
	d.t.Helper()
	for _, d := range []*diary{d, {d.t, d.table, NewPool(d.pool.budget), d.dated}} {
		r := d.reader(w, w)
		got := slices.Concat(d.read(r, store.Train), d.read(r, store.Validation))
		slices.Sort(got)
		if !slices.Equal(got, want) {
			d.t.Errorf("the window has %d rows from %d to %d, want %d from %d to %d", len(got), got[0],
				got[len(got)-1], len(want), want[0], want[len(want)-1])
		}
	}
}

// newest returns a window that initially covers the newest percent of the current rows.
func newest(percent uint32) review.Window {
	return review.Window{At: time.Now().Add(-time.Minute).UnixMilli(), Newest: percent * 10_000}
}

func TestWindowsFollowTheTimeColumn(t *testing.T) {
	for name, order := range map[string]func([]int){
		"oldest first": func([]int) {},
		"newest first": slices.Reverse[[]int],
		"by shop":      func(s []int) { slices.SortStableFunc(s, func(a, b int) int { return a%7 - b%7 }) },
	} {
		t.Run(name, func(t *testing.T) {
			inYear2027(t, func(t *testing.T) {
				d, rows := newDiary(t, timeColumn), numbers(1000, 5000)
				order(rows)
				d.add(0, rows)
				w := newest(25)
				d.want(w, numbers(4000, 5000))
				d.add(0, numbers(0, 1000)) // a backfill
				d.add(0, numbers(5000, 5100))
				d.want(w, numbers(4000, 5100))
				d.want(newest(10), numbers(4590, 5100))
				d.want(review.Window{At: w.At, Newest: review.WholePPM}, numbers(0, 5100))
			})
		})
	}
}

// Without a time column, a row's age counts from its first arrival, wherever the row is stored.
func TestWindowsFollowArrivals(t *testing.T) {
	inYear2027(t, func(t *testing.T) {
		d := newDiary(t, keyColumn)
		answer := func(from, to int) {
			for n := from; n < to; n++ {
				check(t, d.table.AddExample(fmt.Sprint(n), schemas.Row{float64(n), float64(n), 0}, time.Now()))
			}
			time.Sleep(time.Hour)
		}
		d.add(0, numbers(0, 100))
		answer(100, 120)
		d.add(0, numbers(0, 170)) // exports are cumulative
		answer(170, 200)
		w := newest(45)
		d.want(w, numbers(110, 200))
		d.add(1, numbers(0, 220)) // all labels are corrected
		d.want(w, numbers(110, 220))
	})
}

// A node that joins late imports old rows, which must not all count as new.
func TestALateNodeTakesTheShareOfItsFirstImport(t *testing.T) {
	inYear2027(t, func(t *testing.T) {
		d, w := newDiary(t, timeColumn), newest(10)
		d.add(0, numbers(0, 1000))
		d.add(0, numbers(1000, 1500))
		d.want(w, numbers(900, 1500))
	})
}

func TestALateNodeKeepsTheRowsSinceTheTimeOfAWindow(t *testing.T) {
	inYear2027(t, func(t *testing.T) {
		d := newDiary(t, timeColumn)
		d.add(0, numbers(0, 1000))
		d.want(review.Window{At: 1000 * (year1996 + 60*300), Newest: 10_000}, numbers(300, 1000))
	})
}

// Placeholder times and times in the future are ignored, so the age of such rows counts from their
// arrival.
func TestImplausibleTimes(t *testing.T) {
	inYear2027(t, func(t *testing.T) {
		d := newDiary(t, timeColumn)
		d.add(0, numbers(0, 5))
		for n, at := range []float64{4e9, 0, 17} {
			check(t, d.table.AddExample(fmt.Sprint(n), schemas.Row{float64(5 + n), at, 0}, time.Now()))
			time.Sleep(time.Hour)
		}
		d.want(newest(50), numbers(4, 8))
		if r := d.reader(newest(1), newest(1)); !slices.Contains(
			slices.Concat(d.read(r, store.Train), d.read(r, store.Validation)), 7) {
			t.Error("the last row is not the newest")
		}
	})
}

func TestAWindowHasRowsOfBothParts(t *testing.T) {
	inYear2027(t, func(t *testing.T) {
		d := newDiary(t, timeColumn)
		d.add(0, numbers(0, 100))
		d.want(newest(1), []int{98, 99})
		d.add(0, []int{100})
		d.want(review.Window{At: time.Now().UnixMilli(), Newest: 1}, []int{99, 100})
		r := d.reader(newest(1), review.Window{})
		r.SetMinRows(store.Train, 4)
		if got := d.read(r, store.Train); !slices.Equal(got, []int{96, 97, 98, 100}) {
			t.Errorf("at least four rows are %v", got)
		}
	})
}

// The table is unsorted and has more rows than a sample holds. Later rounds reuse the selection
// without reading rows.
func TestTheLimitTakesTheNewestOfManyRows(t *testing.T) {
	tier.Long.Require(t)
	inYear2027(t, func(t *testing.T) {
		const n = 100_000
		d := newDiary(t, timeColumn)
		d.add(0, rand.New(rand.NewPCG(1, 2)).Perm(n))
		w := newest(40)
		d.want(w, numbers(60_000, n))
		d.pool.budget.MaxRows = 800
		older := func(n int) bool { return n < 99_000 && n%5 != 4 }
		d.want(w, slices.DeleteFunc(numbers(96_000, n), older))
		r := d.reader(w, w)
		r.Close()
		if got, err := r.Count(store.Train); got != 800 || err != nil {
			t.Errorf("%d rows, error %v", got, err)
		}
		ages, err := d.reader(w, w).Ages()
		check(t, err)
		sum := int64(0)
		for band, rows := range ages.Bands {
			sum += rows
			if want := float64(review.BandEnd(band)) / 10; band > 12 && (float64(sum) < .9*want ||
				float64(sum) > 1.1*want) {
				t.Errorf("band %d ends after %d rows, want %v", band, sum, want)
			}
		}
	})
}

func TestKeptExamplesFollowTheWindows(t *testing.T) {
	inYear2027(t, func(t *testing.T) {
		d := newDiary(t, timeColumn)
		d.add(0, numbers(0, 1000))
		rows, err := d.table.Rows(store.Train)
		check(t, err)
		stats, err := schemas.NewStatistics(d.table.Schema(), schemas.Collect(d.table.Schema(), rows))
		check(t, err)
		for _, percent := range []uint32{100, 50, 10, 100} {
			var work fedavg.Work
			r := d.reader(newest(percent), review.Window{})
			check(t, r.Train(stats, &work, false))
			if _, summed, _ := r.Statistics(1000); len(work.Y) != 8*int(percent) || summed != 8*int64(percent) {
				t.Errorf("%d %% are %d examples, and %d rows in statistics", percent, len(work.Y), summed)
			}
		}
	})
}

func TestRowsByAge(t *testing.T) {
	inYear2027(t, func(t *testing.T) {
		d := newDiary(t, timeColumn)
		d.add(0, rand.New(rand.NewPCG(1, 2)).Perm(4000))
		train, judge := newest(50), newest(10)
		d.add(0, numbers(4000, 4096))
		r := d.reader(train, judge)
		ages, err := r.Ages()
		if b := ages.Bands; err != nil || b[0] != 1 || b[24]+b[23] != 2048 || b[22]+b[21] != 1024 ||
			ages.Window != 2096 || ages.New != 96 {
			t.Errorf("%+v, error %v", ages, err)
		}
		seen, both := 0, 0
		check(t, r.ByAge(func(band int, inEvalWindow bool, c Chunk) error {
			for _, row := range c.Rows {
				newer := 4096 - int(row[0])
				seen++
				if inEvalWindow != (row[0] >= 3600) || newer > shareOf(4096, review.BandEnd(band)) ||
					band > 0 && newer <= shareOf(4096, review.BandEnd(band-1)) {
					t.Errorf("row %v is in band %d, judged: %v", row[0], band, inEvalWindow)
				}
			}
			return nil
		}))
		check(t, r.EachInEvalWindow(func(rows []schemas.Row) error { both += len(rows); return nil }))
		if seen != 4096/5 || both != 496 {
			t.Errorf("%d validation rows, and %d rows in the judging window", seen, both)
		}
	})
}

// Rows have the same histories with and without a window, even if few rows fit in memory.
func TestHistoriesReachBeyondTheWindow(t *testing.T) {
	table := storetest.Open(t, t.TempDir())
	schema := (&samples.Purchases{Items: make([]string, 9)}).Schema(3)
	schema.LabelColumn().Categories = nil
	schema.Columns[0].Max = 100
	check(t, table.SetSchema(schema))
	c, rng := schema.Columns, rand.New(rand.NewPCG(1, 2))
	csv := fmt.Sprintf("%s,%s,%s\n", c[0].Name, c[1].Name, c[2].Name)
	for n := range 2000 {
		csv += fmt.Sprintf("%d,%d,%d\n", 1+rng.IntN(100), year1996+n, 1+rng.IntN(9))
	}
	_, err := table.Import(t.Context(), strings.NewReader(csv), store.Source{})
	check(t, err)
	all, err := table.Rows(store.Validation)
	check(t, err)
	for _, room := range []int64{plenty, 50_000} {
		d := &diary{t: t, table: table, pool: poolOf(room)}
		w := review.Window{At: 1 << 60, Newest: 100_000}
		want, r := map[string]bool{}, d.reader(w, w)
		for _, row := range all {
			want[fmt.Sprint(row, row[1] >= year1996+1800)] = true
		}
		check(t, r.Validation(func(rows []schemas.Row, _ [][]int32) {
			for _, row := range rows {
				if !want[fmt.Sprint(row, true)] {
					t.Errorf("row %v is judged", row)
				}
			}
		}))
		check(t, r.ByAge(func(_ int, inEvalWindow bool, c Chunk) error {
			for _, row := range c.Rows {
				if len(c.OwnedItems) == len(c.Rows) {
					delete(want, fmt.Sprint(row, inEvalWindow))
				}
			}
			return nil
		}))
		if len(want) > 0 {
			t.Errorf("room %d: %d of %d rows are missing or wrong", room, len(want), len(all))
		}
	}
}
