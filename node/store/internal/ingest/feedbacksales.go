package ingest

import (
	"cmp"
	"encoding/binary"
	"errors"
	"math"
	"slices"

	"choir.example/internal/data/records"
	"choir.example/internal/data/series"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/table"
)

var errWhichSale = errors.New("the table has an exported sale with the same inputs, but it may " +
	"belong to another prediction; include a key or the sale's exact time in predictions, and set " +
	"the zone of local times with choir data schema --zone")

// exportedSales holds the rows from files around one day, so that the outcomes of a request share
// one reading.
type exportedSales struct {
	day   int64
	after int64 // only rows that arrived after this time are held
	sales []exportedSale
	// taken holds the sales that an outcome of the request was for. It is nil before the first one.
	taken rowSet
}

type exportedSale struct {
	records.Line
	ref         rowRef
	arrived     int64
	claim       uint64 // see engine.Meta
	isDate      bool   // the time has no time of day
	provisional bool   // the outcome may still change
}

// fit says how surely a sale with a prediction's inputs is that prediction's. Lower is surer.
type fit int

const (
	fitClaimed fit = iota // earlier feedback for the prediction was for this sale
	fitExact
	fitNear // within records.Slack
	fitSameDay
	fitDoubtful
)

// claim returns the value of engine.Meta.Claim for the outcome's sale.
func (o *Outcome) claim() uint64 {
	key := engine.FeedbackKeyOf(o.ID)
	return binary.BigEndian.Uint64(key[:]) | 1
}

// findSale locates the exported sale that a line of an outcome without ids is for. The label only
// chooses among sales that fit equally well. If it decided whether there is a sale, the stored
// labels would be biased.
func (f *feedbackKeys) findSale(
	o *Outcome, line *records.Line, replace bool,
) (rowRef, bool, error) {
	at, _ := f.layout.Time(line.Row)
	var after int64
	if o.guessed {
		after = o.Predicted
	}
	if err := f.readSales(at, after); err != nil {
		return 0, false, err
	}
	claim := o.claim()
	var byFit [fitDoubtful + 1][]exportedSale
	for _, sale := range f.sales.sales {
		if sale.claim != 0 && sale.claim != claim || f.sales.taken.has(sale.ref) {
			continue
		}
		sold, _ := f.layout.Time(sale.Row)
		sale.Vague = sale.claim == claim || sale.isDate && f.layout.Day(sold) == f.sales.day
		if f.layout.SameSale(&sale.Line, line) {
			how := f.fitOf(&sale, o, at)
			byFit[how] = append(byFit[how], sale)
		}
	}
	for how, sales := range byFit {
		sale, found := f.chooseSale(sales, line)
		if !found {
			continue
		}
		differs := func(other exportedSale) bool {
			x, _ := f.layout.Time(sale.Row)
			y, _ := f.layout.Time(other.Row)
			return x != y || f.layout.OtherOutcome(sale.Row, other.Row)
		}
		if fit(how) == fitDoubtful || replace && slices.ContainsFunc(sales, differs) {
			return 0, false, errWhichSale
		}
		f.sales.taken.add(sale.ref)
		return sale.ref, true, nil
	}
	return 0, false, nil
}

// fitOf compares the times of a sale and of an outcome, whose row has the time `at`.
func (f *feedbackKeys) fitOf(sale *exportedSale, o *Outcome, at float64) fit {
	sold, _ := f.layout.Time(sale.Row)
	predicted := cmp.Or(o.Predicted, f.now)
	// If a further sale could still happen at the row's time, the prediction may be for that one.
	mayBeNew := float64(predicted) <= at+records.Slack
	if sale.isDate {
		mayBeNew = f.layout.Day(float64(predicted)) <= f.layout.Day(sold)
	}
	switch {
	case sale.claim != 0:
		return fitClaimed
	case !o.guessed && !sale.isDate && sold == at:
		return fitExact
	case sale.arrived <= predicted && mayBeNew:
		return fitDoubtful
	case !sale.isDate && math.Abs(sold-at) <= records.Slack:
		return fitNear
	case f.layout.Day(sold) == f.sales.day && (sale.isDate || sold > at):
		return fitSameDay
	}
	return fitDoubtful
}

// chooseSale returns a sale that has the line's outcome, or else one whose outcome may still
// change, or else any.
func (f *feedbackKeys) chooseSale(sales []exportedSale, line *records.Line) (exportedSale, bool) {
	lines := make([]records.Line, len(sales))
	for i := range sales {
		lines[i] = sales[i].Line
	}
	i := f.layout.Pair(records.Day, lines, []records.Line{*line})[0]
	if i == records.Unpaired {
		return exportedSale{}, false
	}
	if !sales[i].provisional && f.layout.OtherOutcome(sales[i].Row, line.Row) {
		isFinal := func(sale exportedSale) bool { return !sale.provisional }
		if sale, found := f.chooseSale(slices.DeleteFunc(slices.Clone(sales), isFinal), line); found {
			return sale, true
		}
	}
	return sales[i], true
}

// readSales reads the sales of a time's day and of the adjacent ones that arrived after a given
// time, unless it has them already.
func (f *feedbackKeys) readSales(at float64, after int64) error {
	s := &f.sales
	day := f.layout.Day(at)
	if s.taken == nil {
		s.taken = rowSet{}
	} else if day == s.day && after == s.after {
		return nil
	}
	s.day = day
	s.after = after
	s.sales = nil
	reach := 0. // for a counter
	if series.IsDate(at) {
		reach = 2 * records.LongestDay
	}
	return f.tx.View().EachExported(f.layout, at-reach, at+reach, after,
		func(own *engine.ImportRecord, block *engine.Rows, i int) {
			m := &block.Meta[i]
			row := block.Row(i)
			sold, _ := f.layout.Time(row)
			soldOn := f.layout.Day(sold)
			arrived := min(m.Arrived, own.Time.Unix()) // maturing moves m.Arrived
			if max(soldOn-day, day-soldOn) > 1 || arrived <= after || m.Hidden&table.HiddenErased != 0 ||
				block.FeedbackKey(i) != (engine.FeedbackKey{}) {
				return
			}
			isDate := own.OnlyDates || !own.Sourced && f.layout.Day(sold-1) != soldOn
			s.sales = append(s.sales, exportedSale{
				Line:        records.Line{Row: slices.Clone(row), Aliases: m.Aliases},
				ref:         refOf(block.Place(), i),
				arrived:     arrived,
				claim:       m.Claim,
				isDate:      isDate && series.IsDate(sold),
				provisional: f.report.Provisional(row, m),
			})
		})
}
