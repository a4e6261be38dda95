package ingest

import (
	"context"
	"slices"
	"time"

	"choir.example/internal/data/validate"
	"choir.example/node/store/internal/engine"
)

// vagueness reports whether a stored row pairs with the file's rows at any time of its day. That is
// so if the node guessed the time of a posted row, or if the file has only dates. mayStray is true
// if the day may be wrong too.
//
// The wrong one of two equal sales may be taken. The other is then added, so the count is right.
func (p *planner) vagueness(row *storedRow) (vague, mayStray bool) {
	at, dated := p.layout.Time(row.Row)
	switch {
	case !row.posted || !dated || p.src.batch || p.events:
		return false, false
	case clocksOf(p.tx.Schema(), row.own, row.meta)&validate.GuessedClock != 0:
		return true, true
	case !p.onlyDates || p.zones.isMidnight(0, at):
		return false, false
	}
	// A draft chooses UTC if it does not know the zone, and the shop's days may then be others.
	isTrueTime := clocksOf(p.tx.Schema(), row.own, row.meta)&validate.ZonedClock != 0
	return true, isTrueTime && offsetAt(at, p.zones.table) == offsetAt(at, time.UTC)
}

// matchOtherDays pairs the strays of a finished pass with new rows of the day before or after.
func (s *pass) matchOtherDays(ctx context.Context) error {
	for _, offset := range []int64{-1, 1} {
		var blocks []*engine.Block
		for _, ref := range s.strays {
			if !s.paired.has(ref) {
				blocks = append(blocks, s.tx.Base().Block(ref.place()))
			}
		}
		if len(blocks) == 0 || s.fresh == 0 {
			return nil
		}
		next := &pass{planner: s.planner, level: byDay, rowsAreNew: s.rowsAreNew, dayOffset: offset}
		if _, err := next.run(ctx, slices.Compact(blocks)); err != nil {
			return err
		}
	}
	return nil
}
