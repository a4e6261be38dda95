package ingest

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/overlap"
)

// maxComparedRows bounds the memory of checkShiftedFiles. A file that shifts more rows shows that in
// the newest ones too.
const maxComparedRows = 1 << 17

// exportedRows describes the rows of earlier files near a file's period that it does not repeat.
type exportedRows struct {
	times timesByValues
	// doubtful holds those whose times were written in another form than the file's.
	doubtful timesByValues
	rows     rowSet
	period   period
}

// checkShiftedFiles rejects a file that has rows of earlier files under other times. Such a copy
// has the same values, and its time differs by a possible offset between zones.
//
// If only one of the two files had offsets, a single copy is enough, because nothing else has
// confirmed the zone of the other. Otherwise the copies must have a common shift.
func (p *planner) checkShiftedFiles(ctx context.Context) error {
	review := p.src.CSV.Review
	if review == nil {
		return nil
	}
	untimed := p.untimedHash(true)
	hashOf := func(row schemas.Row, at float64) overlap.Hash {
		hash := untimed(row)
		hash[0] += uint64(int64(at) % zoneStep / 60) // no zone changes this
		return hash
	}
	stored, err := p.exportedNearPeriod(ctx, hashOf)
	if err != nil || len(stored.times) == 0 {
		return err
	}
	shifts := newShiftFinder(stored.times)
	for _, times := range stored.doubtful {
		slices.SortFunc(times, func(a, b storedTime) int { return cmp.Compare(a.at, b.at) })
	}
	doubtful := 0
	err = p.eachUnrepeated(func(row schemas.Row, at float64) {
		if at < stored.period.first-maxWrongZoneShift || at > stored.period.last+maxWrongZoneShift {
			return
		}
		hash := hashOf(row, at)
		shifts.add(hash, at)
		if hasShiftedTwin(stored.doubtful[hash], at) {
			doubtful++
		}
	})
	shift, copies := shifts.common(p.in.period)
	if err != nil || copies+doubtful == 0 {
		return err
	}
	message := fmt.Sprintf("%s may repeat those of %s with other times, and would then be stored twice",
		p.countRows(cmp.Or(doubtful, copies)), p.filesOf(stored.rows))
	if copies > 0 {
		message += "; this file has them " + shiftText(shift)
	}
	if doubtful > 0 {
		message += "; only some of the times have an offset, and the zone of the others may be wrong"
	}
	hint := "delete the earlier imports that it overlaps, and import them with the right --zone"
	if review.Zone != "" {
		hint = fmt.Sprintf("times without an offset were read in %s, so pass the right --zone; if the "+
			"earlier files were read in a wrong zone, delete their imports first", review.Zone)
	}
	return p.rejectTimes(message, hint)
}

func (p *planner) exportedNearPeriod(
	ctx context.Context, hashOf func(schemas.Row, float64) overlap.Hash,
) (exportedRows, error) {
	first := p.in.period.first - maxWrongZoneShift
	last := p.in.period.last + maxWrongZoneShift
	base := p.tx.Base()
	imports := map[uint64]*engine.ImportRecord{}
	for _, r := range base.Imports {
		imports[r.Order] = r
	}
	found := exportedRows{times: timesByValues{}, doubtful: timesByValues{}, rows: rowSet{}}
	compared := 0
	add := func(_ *engine.Block, row *storedRow) error {
		at, dated := p.layout.Time(row.Row)
		if row.posted || !dated || at < first || at > last || p.isRepeated(row.ref) {
			return nil
		}
		hash := hashOf(row.Row, at)
		found.times[hash] = append(found.times[hash], storedTime{at: at})
		if r := imports[row.last]; r != nil && p.hasOtherForm(r, at) {
			found.doubtful[hash] = append(found.doubtful[hash], storedTime{at: at})
		}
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

// hasOtherForm reports whether a stored time from an import may be shifted against the file's times,
// because only one side had an offset. Version 6 kept no record of that.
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
	return len(p.equal) == 0 || p.in.period.first <= at && at <= p.in.period.last
}

// hasShiftedTwin reports whether one of some sorted times may be `at` in another zone. They must
// already agree in the minute. An export may have dropped the seconds.
func hasShiftedTwin(times []storedTime, at float64) bool {
	i, _ := slices.BinarySearchFunc(times, at-maxWrongZoneShift,
		func(t storedTime, at float64) int { return cmp.Compare(t.at, at) })
	second := math.Floor(math.Mod(at, 60))
	for ; i < len(times) && times[i].at <= at+maxWrongZoneShift; i++ {
		other := math.Floor(math.Mod(times[i].at, 60))
		if zoneShift(times[i].at, at) != 0 && (second == other || second == 0 || other == 0) {
			return true
		}
	}
	return false
}
