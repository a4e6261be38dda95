package ingest

import (
	"context"
	"slices"

	"choir.example/internal/data/records"
	"choir.example/internal/data/series"
	"choir.example/node/store/internal/engine"
)

const secondsPerDay = 24 * 60 * 60

// checkLostTimes rejects a file that has only dates, if earlier files had times of day on its days or
// on the day before. Its rows would be stored again, or would move the stored ones to midnight.
func (p *planner) checkLostTimes(ctx context.Context) (err error) {
	if p.src.batch {
		return nil
	}
	if p.onlyDates, err = p.hasOnlyDates(); err != nil || !p.onlyDates || p.src.CSV.AsIs || p.repeat {
		return err
	}
	timed, err := p.filesHadTimes(ctx, p.in.period.first-secondsPerDay, p.in.period.last+secondsPerDay)
	if err != nil || !timed {
		return err
	}
	hint := "export them with their time of day; a spreadsheet may have dropped it"
	if p.layout.Kind() == records.Day {
		hint += "; to do without, pass --as-is and, if the file repeats stored rows, " + p.replaceHint()
	}
	return p.rejectTimes("the times have no time of day, unlike those of earlier files", hint)
}

// hasOnlyDates reports whether the file's times are written as dates, or are midnights of several
// days. A single midnight may be one step of an hourly series.
func (p *planner) hasOnlyDates() (bool, error) {
	period := p.in.period
	if !period.dated || !series.IsDate(period.first) {
		return false, nil
	}
	if review := p.src.CSV.Review; review != nil && review.OnlyDates {
		return true, nil
	}
	for n := 0; n < p.in.count && period.first < period.last; n++ {
		row, _, err := p.in.row(n)
		if err != nil {
			return false, err
		}
		if at, dated := p.layout.Time(row); dated && p.layout.Day(at-1) == p.layout.Day(at) {
			return false, nil
		}
	}
	return period.first < period.last, nil
}

// filesHadTimes reports whether the source's rows from files mostly have times of day in a period,
// whose end is exclusive. A few rows do not show that, and checkRounding finds their copies.
func (p *planner) filesHadTimes(ctx context.Context, from, to float64) (bool, error) {
	base := p.tx.Base()
	imports := engine.ImportsByID(base.Imports)
	blocks := slices.DeleteFunc(slices.Clone(base.Blocks), func(b *engine.Block) bool {
		r := imports[b.ImportID]
		return r.Open || r.Feedback || r.OnlyDates || !b.Times().MayOverlap(from, to)
	})
	var dates wholeTimes
	err := p.eachStored(ctx, blocks, func(_ *engine.Block, row *storedRow) error {
		if at, dated := p.layout.Time(row.Row); dated && from <= at && at < to {
			dates.add(p.zones.isMidnight(row.last, at))
		}
		return nil
	})
	return dates.all > minShiftedTimes && !dates.mostlyWhole(), err
}
