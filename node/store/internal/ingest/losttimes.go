package ingest

import (
	"context"
	"errors"
	"math"
	"slices"

	"choir.example/internal/data/series"
	"choir.example/node/store/internal/engine"
)

const secondsPerDay = 24 * 60 * 60

// maxMidnights is the number of times of day that dates can have in UTC: one in winter, one in
// summer, and one from before the table had a zone.
const maxMidnights = 3

// checkLostTimes rejects a file that has only dates, if earlier files had times of day on its days or
// on the day before. Its rows would be stored again, or would move the stored ones to midnight.
func (p *planner) checkLostTimes(ctx context.Context) (err error) {
	if p.src.batch || p.src.CSV.AsIs || p.repeat {
		return nil
	}
	if p.onlyDates, err = p.hasOnlyDates(); err != nil || !p.onlyDates {
		return err
	}
	timed, err := p.filesHadTimes(ctx, p.in.period.first-secondsPerDay, p.in.period.last+secondsPerDay)
	if err != nil || !timed {
		return err
	}
	return p.rejectTimes("the times have no time of day, unlike those of earlier files",
		"export them with their time of day; a spreadsheet may have dropped it")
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

// filesHadTimes reports whether the source's rows from files have times of day in a period, whose
// end is exclusive.
func (p *planner) filesHadTimes(ctx context.Context, from, to float64) (bool, error) {
	base := p.tx.Base()
	imports := engine.ImportsByID(base.Imports)
	blocks := slices.DeleteFunc(slices.Clone(base.Blocks), func(b *engine.Block) bool {
		r := imports[b.ImportID]
		times := b.Times()
		// This spares a table of dates a second reading of its rows.
		spansWholeDays := times.Known && math.Mod(times.Last-times.First, secondsPerDay) == 0
		return r.Open || r.Feedback || spansWholeDays || !times.MayOverlap(from, to)
	})
	seen := map[float64]bool{}
	errFound := errors.New("times of day were found")
	err := p.eachStored(ctx, blocks, func(_ *engine.Block, row *storedRow) error {
		if at, dated := p.layout.Time(row.Row); dated && from <= at && at < to {
			seen[math.Mod(at, secondsPerDay)] = true
		}
		if len(seen) > maxMidnights {
			return errFound
		}
		return nil
	})
	if errors.Is(err, errFound) {
		return true, nil
	}
	return false, err
}
