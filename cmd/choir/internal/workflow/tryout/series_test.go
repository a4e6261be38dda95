package tryout

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"
)

const salesSchema = `{name: s, unit: row, label: sales, ignore: [code], columns: [
	{name: at, kind: time}, {name: offer, kind: boolean},
	{name: item, kind: category, categories: [i0, i1, i2, i3, i4, i5]},
	{name: sales, kind: numeric, min: -99, max: 999}]}`

func TestSeriesAreFoundInTheRows(t *testing.T) {
	t.Parallel()
	rng := rand.New(rand.NewPCG(1, 2))
	for name, c := range map[string]struct {
		row  func(i int) (day, item, code int)
		want []string // nil if the rows are not a time series
	}{
		"one for each shop": {func(i int) (int, int, int) { return i, rng.IntN(6), 0 }, []string{}},
		"by item": {func(i int) (int, int, int) { return i / 6, i % 6, 0 },
			[]string{"item"}},
		"by week": {func(i int) (int, int, int) { return i / 6 * 7, i % 6, 0 },
			[]string{"item"}},
		"by an ignored column": {func(i int) (int, int, int) { return i / 9, 0, i % 9 },
			[]string{"code"}},
		"by two columns": {func(i int) (int, int, int) { return i / 18, i % 6, i / 6 % 3 },
			[]string{"item", "code"}},
		"with gaps": {func(i int) (int, int, int) { i = 2*i + rng.IntN(2); return i / 6, i % 6, 0 },
			[]string{"item"}},
		"orders": {func(i int) (int, int, int) { return i / 6, rng.IntN(6), rng.IntN(50) }, nil},
	} {
		f, err := loadFleet(chain(t, salesSchema, "at,offer,item,code,sales", []int{360, 360},
			func(_, i int) string {
				at, item, code := c.row(i)
				return fmt.Sprintf("%s,%v,i%d,c%d,%d", day(at), rng.IntN(2) == 0, item, code, rng.IntN(9))
			}))
		if err != nil {
			t.Fatal(name, err)
		}
		if (f.series == nil) != (c.want == nil) ||
			f.series != nil && !reflect.DeepEqual(f.series.Columns, c.want) {
			t.Errorf("%s: %+v, want %q", name, f.series, c.want)
		}
	}
}

func TestOrderLinesAreNoSeries(t *testing.T) {
	const schema = `{name: s, unit: row, label: y, columns: [{name: at, kind: time},
		{name: g, group: true}, {name: line, kind: numeric, max: 9}, {name: y, kind: numeric, max: 9}]}`
	for series, group := range map[bool]func(int) int{
		false: func(i int) int { return i / 3 }, true: func(i int) int { return i / 15 }} {
		f, err := loadFleet(chain(t, schema, "at,g,line,y", []int{360, 360}, func(_, i int) string {
			return fmt.Sprintf("%s,g%d,%d,%d", day(i/3), group(i), i%3, i%7)
		}))
		if err != nil {
			t.Fatal(err)
		}
		if series != (f.series != nil) {
			t.Errorf("series %+v, want %v", f.series, series)
		}
	}
}
