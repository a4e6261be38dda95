package tryout

import (
	"fmt"
	"math"
	"math/rand/v2"
	"reflect"
	"testing"

	"choir.example/internal/testutil/tier"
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

// Every series rises by 1 per day, a trend that no column captures. The mean of its last 7 days
// equals the value on the fourth-last day, so the 10 test days are 4 to 13 above that mean.
func TestTheRecentMeanIsTheTrivialAnswerOfASeries(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	row := func(shop, i int) string {
		return fmt.Sprintf("%s,%v,i%d,%d", day(i/6), i%5 == 0, i%6, 100*shop+10*(i%6)+i/6)
	}
	r := run(t, chain(t, salesSchema, "at,offer,item,sales", []int{300, 300}, row))
	want := math.Sqrt((13*14*27 - 3*4*7) / 6 / 10.)
	if math.Abs(r.Baseline.primary()-want) > .001 || r.Outcome != baselineWins ||
		r.BestModel.ImprovedNodes() != "0 of 2" {
		t.Errorf("trivial %v, want %.4f; %s gain; %s", r.Baseline, want,
			r.BestModel.ImprovedNodes(), r.Verdict())
	}
}
