package examples

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"choir.example/internal/data/schemas"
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

// A model must not have trained on a label that is unknown when a later row is predicted.
func TestABacktestOfAForecastRespectsItsHorizon(t *testing.T) {
	for totals, want := range map[bool]string{
		false: "trains until day 73, evaluates from day 80",
		true:  "trains until day 80, evaluates from day 81", // the first days give no examples
	} {
		s := &schemas.Schema{Name: "sales", Unit: "row", Label: "n", Grow: true,
			History: &schemas.History{By: []string{"item"}, Horizon: "7d", Step: "1d", Totals: totals},
			Columns: []schemas.Column{{Name: "at", Kind: schemas.Time}, {Name: "item", Entity: true},
				{Name: "n", Kind: schemas.Numeric, Max: 50}}}
		s.Complete()
		table := storetest.Open(t, t.TempDir())
		check(t, table.SetSchema(s))
		first := time.Date(2024, 1, 1, 0, 0, 0, 0, time.UTC)
		csv := "at,item,n\n"
		for i := range 100 * 10 {
			csv += fmt.Sprintf("%s,item-%d,3\n", first.AddDate(0, 0, i/10).Format(time.DateOnly), i%10)
		}
		storetest.ImportAs(t, table, store.Source{}, csv)
		job := schemas.WithHistoryColumns(s.WithoutKeys())
		r, err := poolOf(plenty).Round(table, job)
		check(t, err)
		defer r.Close()
		at, _ := job.Place("at")
		days := func(stage BacktestStage, part store.Part) (all []int) {
			r.HoldOut(stage)
			check(t, r.Each(part, func(rows []schemas.Row) error {
				for _, row := range rows {
					n := int(int64(row[at])-first.Unix()) / day
					if totals && stage == BacktestEvaluation && n-r.history.OfTotals.Lead(row) < 80 {
						t.Errorf("day %d is forecast %d days ahead", n, r.history.OfTotals.Lead(row))
					}
					all = append(all, n)
				}
				return nil
			}))
			return all
		}
		earlier := slices.Concat(days(BacktestTraining, store.Train), days(BacktestTraining, store.Validation))
		got := fmt.Sprintf("trains until day %d, evaluates from day %d", slices.Max(earlier),
			slices.Min(days(BacktestEvaluation, store.Validation)))
		if got != want {
			t.Errorf("totals %v: %s, want %s", totals, got, want)
		}
	}
}
