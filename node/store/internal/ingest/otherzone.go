package ingest

import (
	"cmp"
	"fmt"
	"time"

	"choir.example/internal/data/series"
	"choir.example/internal/usererr"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/overlap"
)

// fileZones knows the zones in which a file and the earlier ones read times without an offset.
type fileZones struct {
	own     *time.Location            // nil if the file has no such times
	earlier map[uint64]*time.Location // by ImportRecord.Order; nil also if it is not known
	table   *time.Location
}

func (p *planner) newFileZones() fileZones {
	z := fileZones{table: series.Zone(p.tx.Schema().Zone()), earlier: map[uint64]*time.Location{}}
	if p.src.batch {
		return z
	}
	byName := map[string]*time.Location{"": nil}
	load := func(name string) *time.Location {
		if _, loaded := byName[name]; !loaded {
			byName[name] = series.Zone(name)
		}
		return byName[name]
	}
	if review := p.src.CSV.Review; review != nil {
		z.own = load(review.Zone)
	}
	// Version 6 recorded only whether a file had format options, which later files inherited.
	unrecorded := cmp.Or(p.tx.Schema().Zone(), "UTC")
	for _, r := range p.tx.Base().Imports {
		if r.Settings != "" {
			unrecorded = ""
		}
		if r.Zone == "" && !r.Sourced && !r.Open && !r.Feedback {
			z.earlier[r.Order] = load(unrecorded)
		} else {
			z.earlier[r.Order] = load(r.Zone)
		}
	}
	return z
}

// shift returns the seconds by which a stored time would be later if its import had been read in
// the file's zone.
func (z *fileZones) shift(order uint64, at float64) float64 {
	other := z.earlier[order]
	if z.own == nil || other == nil || other == z.own || !series.IsDate(at) {
		return 0
	}
	return offsetAt(at, other) - offsetAt(at, z.own)
}

// isMidnight reports whether a time from an import may have been a date. The order is 0 for the
// file itself.
func (z *fileZones) isMidnight(order uint64, at float64) bool {
	for _, zone := range []*time.Location{time.UTC, z.table, z.own, z.earlier[order]} {
		if zone != nil && isMidnightIn(at, zone) {
			return true
		}
	}
	return false
}

// isMidnightIn also accepts the first moment of a day whose midnight summer time skips.
func isMidnightIn(at float64, zone *time.Location) bool {
	return time.Unix(int64(at)-1, 0).In(zone).Day() != time.Unix(int64(at), 0).In(zone).Day()
}

// offsetAt returns a zone's offset from UTC at a Unix time, in seconds.
func offsetAt(at float64, zone *time.Location) float64 {
	_, offset := time.Unix(int64(at), 0).In(zone).Zone()
	return float64(offset)
}

// otherZoneRows finds the stored rows that were read in another zone, and that a file repeats with
// the same local time or overwrites.
type otherZoneRows struct {
	expected            map[localRow]bool // true once the file has had the row
	copies, overwritten int
	order               uint64 // of the last import with such a row
}

// localRow is a stored row as the file would have it.
type localRow struct {
	values overlap.Hash
	minute int64
}

func localRowOf(values overlap.Hash, at float64) localRow { return localRow{values, int64(at) / 60} }

func (o *otherZoneRows) add(values overlap.Hash, at float64) {
	row := localRowOf(values, at)
	if found, expected := o.expected[row]; expected && !found {
		o.expected[row] = true
		o.copies++
	}
}

// checkSameZone refuses a file that has stored rows with their local times, but was read in another
// zone. --as-is overrides that only for version 6, whose files may have had offsets.
func (p *planner) checkSameZone(o *otherZoneRows) error {
	if o.overwritten == 0 && (o.copies == 0 || 2*o.copies < len(o.expected)) {
		return nil
	}
	r := p.tx.Base().FindImport(func(r *engine.ImportRecord) bool { return r.Order == o.order })
	own := p.src.CSV.Review.Zone
	zone := cmp.Or(r.Zone, p.tx.Schema().Zone(), "UTC")
	message := fmt.Sprintf("was read in the time zone %s, but overlaps rows of %s that were read in %s",
		own, r.File, zone)
	hint := fmt.Sprintf("delete the earlier imports that it overlaps (choir data delete %s), and "+
		"import all files with --zone %s; if %s is right, pass --zone %[3]s; if the file is from "+
		"another till, name that with --source", r.ID, own, zone)
	switch {
	case r.Sourced:
		return usererr.WithHint(p.refuse(ErrOverlap, "%s", message), hint)
	case p.src.CSV.AsIs:
		return nil
	}
	return p.rejectTimes("the file "+message, hint)
}
