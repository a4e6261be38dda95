package examples

import (
	"fmt"
	"slices"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/review"
	"choir.example/internal/job/family"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
)

// diaryOfDays has ten rows a day, whose n is the day. Day 0 is both a fifth and an eighth day.
func diaryOfDays(t *testing.T, days int) *diary {
	d, text := newDiary(t, timeColumn), "n,at,y\n"
	s := *d.table.Schema()
	s.SplitBy = "1d"
	check(t, d.table.SetSchema(&s))
	for i := range 10 * days {
		text += fmt.Sprintf("%d,%d,%d\n", i/10, year1996+21*day+i*day/10, i%2)
	}
	storetest.Import(t, d.table, "", text)
	return d
}

func TestAShortWindowHasWholeDaysOfBothSplits(t *testing.T) {
	inYear2027(t, func(t *testing.T) {
		for days, lastTrained := range map[int]int{41: 39, 45: 44} {
			d := diaryOfDays(t, days)
			want := func(train review.Window, part store.Part, want ...int) {
				got := d.read(d.reader(train, newest(1)), part)
				if len(got) != 10*len(want) || !slices.Equal(slices.Compact(got), want) {
					t.Errorf("%d days: split %s has days %v, want %v", days, part, got, want)
				}
			}
			want(review.Window{}, store.Validation, 10, 15, 20, 25, 30, 35, 40)
			want(newest(1), store.Validation, 40)
			want(newest(1), store.Train, lastTrained)
		}
	})
}

func TestTreesCalibrateOnWholeDays(t *testing.T) {
	d := diaryOfDays(t, 20)
	for _, streamed := range []bool{false, true} {
		d.pool = poolOf(plenty)
		r := d.reader(review.Window{}, review.Window{})
		sums, _, err := r.Statistics(1000)
		check(t, err)
		stats, err := schemas.NewStatistics(d.table.Schema(), sums)
		check(t, err)
		r.cacheFor(stats).changes = streamed
		var work fedavg.Work
		check(t, r.Train(stats, &work, true))
		if streamed {
			work.Source.Begin(nil)
			check(t, work.Source.Read(make([]float32, 160), make([]float32, 160)))
		}
		for i, day := range d.read(r, store.Train) {
			if marked := (*family.Calibration(work.Cache))[i]; marked != (day == 8 || day == 16) {
				t.Fatalf("streamed %v: a row of day %d is marked: %v", streamed, day, marked)
			}
		}
	}
}
