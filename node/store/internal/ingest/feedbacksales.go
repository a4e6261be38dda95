package ingest

import (
	"math"
	"slices"

	"choir.example/internal/data/records"
	"choir.example/internal/data/series"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/table"
)

// exportedSales holds the rows from files around one day, so that the outcomes of a request share
// one reading.
type exportedSales struct {
	day   int64
	sales []exportedSale
	// taken holds the sales that an outcome of the request was for. It is nil before the first one.
	taken rowSet
}

type exportedSale struct {
	records.Line
	ref         rowRef
	arrived     int64
	isDate      bool // the time has no time of day
	provisional bool // the outcome may still change
}

// findSale locates the exported sale that an outcome without ids is for.
func (f *feedbackKeys) findSale(outcome *records.Line, replace bool) (rowRef, bool, error) {
	at, _ := f.layout.Time(outcome.Row)
	if err := f.readSales(at); err != nil {
		return 0, false, err
	}
	// Sales of the same day go first, and among them those that wait for their outcome.
	var lines [4][]records.Line
	var refs [4][]rowRef
	for _, sale := range f.sales.sales {
		sold, _ := f.layout.Time(sale.Row)
		days := f.layout.Day(sold) - f.sales.day
		sale.Vague = sale.isDate && days == 0
		if !f.layout.SameSale(&sale.Line, outcome) || f.sales.taken.has(sale.ref) {
			continue
		}
		contradicts := !sale.provisional && f.layout.OtherOutcome(sale.Row, outcome.Row)
		exportedLater := float64(sale.arrived) >= at
		rank := 1
		if sale.provisional {
			rank = 0
		}
		switch {
		case !outcome.Vague, math.Abs(sold-at) <= records.Slack && !sale.isDate:
		case days == 0 && (exportedLater || !contradicts || replace):
		case max(days, -days) == 1 && exportedLater && !contradicts:
			rank += 2
		default: // another sale with the same inputs
			continue
		}
		lines[rank] = append(lines[rank], sale.Line)
		refs[rank] = append(refs[rank], sale.ref)
	}
	for rank := range lines {
		i := f.layout.Pair(records.Day, lines[rank], []records.Line{*outcome})[0]
		if i != records.Unpaired {
			f.sales.taken.add(refs[rank][i])
			return refs[rank][i], true, nil
		}
	}
	return 0, false, nil
}

// readSales reads the sales of a time's day and of the adjacent ones, unless it has them already.
func (f *feedbackKeys) readSales(at float64) error {
	s := &f.sales
	day := f.layout.Day(at)
	if s.taken == nil {
		s.taken = rowSet{}
	} else if day == s.day {
		return nil
	}
	s.day = day
	s.sales = nil
	reach := 0. // for a counter
	if series.IsDate(at) {
		reach = 2 * records.LongestDay
	}
	return f.tx.View().EachExported(f.layout, at-reach, at+reach,
		func(own *engine.ImportRecord, block *engine.Rows, i int) {
			m := &block.Meta[i]
			row := block.Row(i)
			sold, _ := f.layout.Time(row)
			soldOn := f.layout.Day(sold)
			if max(soldOn-day, day-soldOn) > 1 || m.Hidden&table.HiddenErased != 0 ||
				block.FeedbackKey(i) != (engine.FeedbackKey{}) {
				return
			}
			s.sales = append(s.sales, exportedSale{
				Line:        records.Line{Row: slices.Clone(row), Aliases: m.Aliases},
				ref:         refOf(block.Place(), i),
				arrived:     m.Arrived,
				isDate:      own.OnlyDates || !own.Sourced && f.layout.Day(sold-1) != soldOn,
				provisional: f.report.Provisional(row, m),
			})
		})
}
