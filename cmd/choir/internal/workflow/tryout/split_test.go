package tryout

import (
	"fmt"
	"reflect"
	"slices"
	"testing"
	"time"
)

func day(n int) string {
	return time.Date(2026, 3, 1+n, 0, 0, 0, 0, time.UTC).Format(time.DateOnly)
}

// chain returns shops that have a file each.
func chain(
	t *testing.T, schema, header string, rows []int, row func(shop, i int) string,
) (c Config) {
	var files []File
	for shop, n := range rows {
		c = config(t, schema, header, n, func(i int) string { return row(shop, i) })
		files = append(files, File{Node: fmt.Sprint("s", shop), Path: c.Files[0].Path})
	}
	c.Files = files
	return c
}

func TestTheNewestRowsAreForTesting(t *testing.T) {
	t.Parallel()
	const schema = `{name: s, unit: row, label: y, columns: [{name: at, kind: time, zone: Asia/Tokyo},
		{name: x, kind: numeric, max: 999}, {name: y, kind: boolean}]}`
	for name, c := range map[string]struct {
		at     func(shop, i int) string // the time of each of 100 rows in each of three shops
		want   Split
		tested int
	}{
		"equal days stay together": {func(_, i int) string { return day(i / 7) },
			Split{Newest: true, From: day(11)}, 3 * 23},
		"whole days in the zone": {
			func(_, i int) string { return fmt.Sprintf("%s %02d:30:00", day(i/7), 2*(i%7)) },
			Split{Newest: true, From: day(11)}, 3 * 23},
		"one day": {func(_, i int) string { return fmt.Sprintf("%s %02d:00:00", day(0), i/5) },
			Split{Newest: true, From: day(0) + " 16:00:00"}, 60},
		"a shop ends early": {func(shop, i int) string { return day(i / (1 + shop/2)) },
			Split{Newest: true, From: day(70), SkippedNodes: []string{"s2"}}, 60},
		"shops follow each other": {func(shop, i int) string { return day(100*shop + i) },
			Split{Newest: true}, 60},
		"missing times are older": {
			func(_, i int) string { return [...]string{"", day(i)}[min(i/25, 1)] },
			Split{Newest: true, From: day(85), RowsWithoutTime: 75}, 45},
		"most times are missing": {func(_, i int) string { return [...]string{"", day(i)}[i/60] },
			Split{}, 60},
		"one time": {func(int, int) string { return day(0) }, Split{}, 60},
	} {
		rows := []int{100, 100, 100}
		f, err := loadFleet(chain(t, schema, "at,x,y", rows, func(shop, i int) string {
			return fmt.Sprintf("%s,%d,%v", c.at(shop, i), i, i%3 == 0)
		}))
		if err != nil {
			t.Fatal(name, err)
		}
		c.want.Column = "at"
		if !reflect.DeepEqual(f.testSplit, c.want) || len(f.data.TestRows) != c.tested {
			t.Errorf("%s: %+v with %d rows, want %+v with %d", name, f.testSplit,
				len(f.data.TestRows), c.want, c.tested)
		}
		for _, n := range f.evaluated {
			if c.want.Newest && slices.Max(timesOf(n.trainVal)) >= timesOf(n.testRecords)[0] {
				t.Errorf("%s: %s learns from the time of its test rows", name, n.name)
			}
			if got, want := len(n.validation), len(n.trainVal)/5; got != want && got != want+1 {
				t.Errorf("%s: %s validates on %d of %d rows", name, n.name, got, len(n.trainVal))
			}
		}
	}
}
