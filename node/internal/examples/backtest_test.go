package examples

import (
	"fmt"
	"slices"
	"testing"

	"choir.example/internal/eval/review"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
)

// backtest returns the sorted rows that a backtest trains on, stops early on, and evaluates.
func (d *diary) backtest(change func(*Reader)) (train, validation, later []int) {
	read := func(stage BacktestStage, part store.Part) []int {
		r := d.reader(review.Window{}, review.Window{})
		r.HoldOut(stage)
		change(r)
		return slices.Sorted(slices.Values(d.read(r, part)))
	}
	train = read(BacktestTraining, store.Train)
	if known := read(BacktestEvaluation, store.Train); !slices.Equal(known, train) {
		d.t.Errorf("the baselines know %d rows, and the model %d", len(known), len(train))
	}
	return train, read(BacktestTraining, store.Validation), read(BacktestEvaluation, store.Validation)
}

// hourly returns the numbers of one row for each of the first n hours. Every fifth is validation.
func hourly(n int) (rows []int) {
	for hour := range n {
		rows = append(rows, 60*hour+hour%5)
	}
	return rows
}

func TestABacktestHoldsOutTheNewestDays(t *testing.T) {
	inYear2027(t, func(t *testing.T) {
		// A fifth of 21 days is nearest to 4 whole days. The older rows arrive last.
		d, rows := newDiary(t, timeColumn), hourly(21*24)
		d.add(0, rows[300:])
		d.add(0, rows[:300])
		storetest.Import(t, d.table, store.Train, "n,at,y\n999999,,0\n")
		train, validation, later := d.backtest(func(*Reader) {})
		earlier := slices.Sorted(slices.Values(slices.Concat(train, validation)))
		if !slices.Equal(earlier, rows[:17*24]) || !slices.Equal(later, rows[17*24:]) {
			t.Errorf("trains on %v, and evaluates %v", earlier, later)
		}
		if len(validation) != 17*24/5 {
			t.Errorf("%d validation rows", len(validation))
		}
		if all := d.read(d.reader(review.Window{}, review.Window{}), store.Train); len(all) != 405 {
			t.Errorf("the next round trains on %d rows, want 405", len(all))
		}
	})
}

func TestABacktestOfProtectedRowsReadsWholeCells(t *testing.T) {
	inYear2027(t, func(t *testing.T) {
		d := newDiary(t, timeColumn)
		d.add(0, hourly(21*24))
		// The first 17 days have 327 training rows and 81 of the 100 validation rows.
		train, validation, later := d.backtest((*Reader).Coarse)
		if got := fmt.Sprint(len(train), len(validation), len(later)); got != "320 80 20" {
			t.Errorf("rows: %s", got)
		}
		if slices.Max(train) >= later[0] {
			t.Errorf("trains up to row %d, and evaluates from row %d", slices.Max(train), later[0])
		}
	})
}

func TestATableThatCannotHoldOutStillTrains(t *testing.T) {
	for name, c := range map[string]struct {
		columns string
		minRows int
	}{"no dates": {"", 1}, "too few rows": {timeColumn, 75}} {
		t.Run(name, func(t *testing.T) {
			inYear2027(t, func(t *testing.T) {
				d := newDiary(t, c.columns)
				d.add(0, hourly(100))
				train, validation, later := d.backtest(func(r *Reader) { r.SetMinRows(store.Train, c.minRows) })
				if got := fmt.Sprint(len(train), len(validation), len(later)); got != "80 20 0" {
					t.Errorf("rows: %s", got)
				}
			})
		})
	}
}
