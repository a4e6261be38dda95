package ingest

import (
	"context"
	"fmt"
	"slices"

	"choir.example/internal/data/records"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/overlap"
)

// maxComparedRows bounds the memory of checkShiftedFiles. A file that shifts more rows shows that
// in the newest ones too.
const maxComparedRows = 1 << 17

// exportedRows describes the rows of earlier files near a file's period that it does not repeat.
type exportedRows struct {
	times     timesByValues
	otherZone otherZoneRows
	rows      rowSet
	period    period
}

// checkShiftedFiles rejects a file whose new rows equal rows of earlier files apart from their
// times, if another zone or precision explains that better than chance does.
func (p *planner) checkShiftedFiles(ctx context.Context) error {
	if p.src.CSV.Review == nil {
		return nil
	}
	untimed := p.untimedHash(true)
	stored, err := p.exportedNearPeriod(ctx, untimed)
	if err != nil || len(stored.times) == 0 {
		return err
	}
	stored.times.sort()
	roundings := newRoundings()
	byMinute := timesByValues{}
	for hash, times := range stored.times {
		for _, t := range times {
			key := withMinute(hash, t.at)
			byMinute[key] = append(byMinute[key], t)
			for _, r := range roundings {
				r.addStored(t)
			}
		}
	}
	shifts := newShiftFinder(byMinute)
	// A single midnight may be one step of an hourly series.
	mayHaveDates := p.onlyDates || p.in.period.first < p.in.period.last
	for _, r := range roundings {
		r.endStored()
	}
	for n := range p.in.count {
		row, _, err := p.in.row(n)
		if err != nil {
			return err
		}
		at, dated := p.layout.Time(row)
		if !dated || at < stored.period.first-nearPeriod || at > stored.period.last+nearPeriod {
			continue
		}
		// Even a repeated row may be a shifted one, if it equals its neighbour by chance.
		hash := untimed(row)
		stored.otherZone.add(hash, at)
		shifts.add(withMinute(hash, at), at)
		if p.repeatsRow(n) {
			continue
		}
		mayBeDate := mayHaveDates && p.zones.isMidnight(0, at)
		for _, r := range roundings {
			r.add(at, mayBeDate, stored.times[hash])
		}
	}
	if err := p.checkSameZone(&stored.otherZone); err != nil || p.src.CSV.AsIs || p.repeat {
		return err
	}
	for _, r := range roundings {
		if err := p.checkRounding(r, stored.rows); err != nil {
			return err
		}
	}
	return p.checkShift(shifts.common(p.in.period), stored.rows)
}

// withMinute adds to a hash the part of a time that no zone changes.
func withMinute(hash overlap.Hash, at float64) overlap.Hash {
	hash[0] += uint64(int64(at) % zoneStep / 60)
	return hash
}

func (p *planner) checkShift(shift shiftEvidence, stored rowSet) error {
	if shift.all.copies == 0 {
		return nil
	}
	message := fmt.Sprintf("%s may repeat those of %s with other times, and would then be stored "+
		"twice; this file has them %s", p.countRows(shift.all.copies), p.filesOf(stored),
		shiftText(shift.seconds))
	if shift.otherForm {
		message += "; only some of the times have an offset, and the zone of the others may be wrong"
	}
	hint := "delete the earlier imports that it overlaps, and import them with the right --zone"
	isLocal := func(r *engine.ImportRecord) bool { return mayHaveLocalTimes(p.tx.Schema(), r) }
	switch zone := p.src.CSV.Review.Zone; {
	case zone == "" && slices.ContainsFunc(p.tx.Base().Imports, isLocal):
		hint = p.storedLocalTimesHint()
	case zone != "":
		hint = fmt.Sprintf("times without an offset were read in %s, so pass the right --zone; if the "+
			"earlier files were read in a wrong zone, delete their imports first", zone)
	}
	return p.rejectTimes(message, hint)
}

// nearPeriod is the most, in seconds, by which the time of a copy is expected to differ.
const nearPeriod = records.LongestDay

func (p *planner) exportedNearPeriod(
	ctx context.Context, untimed func(schemas.Row) overlap.Hash,
) (exportedRows, error) {
	first := p.in.period.first - nearPeriod
	last := p.in.period.last + nearPeriod
	base := p.tx.Base()
	imports := map[uint64]*engine.ImportRecord{}
	for _, r := range base.Imports {
		imports[r.Order] = r
	}
	found := exportedRows{times: timesByValues{}, rows: rowSet{}}
	other := &found.otherZone
	other.expected = map[localRow]bool{}
	compared := 0
	add := func(b *engine.Block, row *storedRow) error {
		at, dated := p.layout.Time(row.Row)
		if row.posted || !dated || at < first || at > last || p.isRepeated(row.ref) {
			return nil
		}
		hash := untimed(row.Row)
		shift := p.zones.shift(row.last, at)
		t := storedTime{at: at, order: row.last, zoneShift: shift, removed: p.removed.has(row.ref)}
		if r := imports[row.last]; r != nil {
			t.otherForm = shift == 0 && p.hasOtherForm(r, at)
			t.mayBeDate = (r.Clocks == 0 || b.Times().First < b.Times().Last) &&
				p.zones.isMidnight(row.last, at)
		}
		if shift != 0 && p.in.period.contains(at+shift) {
			other.expected[localRowOf(hash, at+shift)] = false
			other.order = row.last
		}
		if shift != 0 && p.paired.has(row.ref) { // by a key that has the time
			other.overwritten++
			other.order = row.last
		}
		found.times[hash] = append(found.times[hash], t)
		found.rows.add(row.ref)
		found.period.extend(at)
		compared++
		return nil
	}
	for _, b := range slices.Backward(base.Blocks) {
		if compared >= maxComparedRows || !b.Times().MayOverlap(first, last) || p.repeatsBlock(b) {
			continue
		}
		if err := p.eachStored(ctx, []*engine.Block{b}, add); err != nil {
			return found, err
		}
	}
	return found, nil
}

func (p *planner) repeatsBlock(b *engine.Block) bool {
	for i := range b.Len() {
		if !p.isRepeated(refOf(b.Place, i)) {
			return false
		}
	}
	return true
}

// hasOtherForm reports whether a stored time from an import may be shifted against the file's
// times, because only one side had an offset. Version 6 kept no record of that.
func (p *planner) hasOtherForm(r *engine.ImportRecord, at float64) bool {
	own := p.src.CSV.Review
	if mayShift(own.Clocks, r.Clocks) || mayShift(r.Clocks, own.Clocks) {
		return true
	}
	sameForm := (r.Zone == "") == (own.Zone == "")
	if !r.Sourced || sameForm || (r.Clocks|own.Clocks)&validate.LocalClock != 0 {
		return false
	}
	// A zone was named. If the file repeats rows, only those that it lacks can still contradict that.
	return len(p.equal) == 0 || p.in.period.contains(at)
}
