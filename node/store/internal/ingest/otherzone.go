package ingest

import (
	"context"
	"fmt"
	"slices"
	"time"

	"choir.example/internal/data/timezone"
	"choir.example/internal/usererr"
	"choir.example/node/store/internal/engine"
)

// checkSameZone refuses a file whose times were read in another zone than those of stored rows that
// it overlaps and does not repeat. Those rows would be stored twice, or be removed.
func (p *planner) checkSameZone(ctx context.Context) error {
	review := p.src.CSV.Review
	period := p.in.period
	if review == nil || review.Zone == "" {
		return nil
	}
	own, err := timezone.Load(review.Zone)
	if err != nil {
		return err
	}
	base := p.tx.Base()
	others := map[uint64]*time.Location{} // by ImportRecord.Order
	for _, r := range base.Imports {
		if name := zoneOf(r, review.UsualZone); name != "" && name != review.Zone {
			if others[r.Order], err = timezone.Load(name); err != nil {
				return err
			}
		}
	}
	if len(others) == 0 {
		return nil
	}
	blocks := slices.DeleteFunc(slices.Clone(base.Blocks), func(b *engine.Block) bool {
		return !b.Times().MayOverlap(period.first-2*maxZoneShift, period.last+2*maxZoneShift)
	})
	inPeriod := func(at float64) bool { return period.first <= at && at <= period.last }
	return p.eachStored(ctx, blocks, func(_ *engine.Block, row *storedRow) error {
		at, dated := p.layout.Time(row.Row)
		other := others[row.last]
		if !dated || other == nil || row.posted || p.isRepeated(row.ref) {
			return nil
		}
		shift := offsetAt(at, other) - offsetAt(at, own)
		if shift == 0 || !inPeriod(at) && !inPeriod(at+shift) {
			return nil
		}
		r := base.FindImport(func(r *engine.ImportRecord) bool { return r.Order == row.last })
		zone := zoneOf(r, review.UsualZone)
		err := p.refuse(ErrOverlap, "was read in the time zone %s, but overlaps rows of %s that were "+
			"read in %s", review.Zone, r.File, zone)
		return usererr.WithHint(err, fmt.Sprintf("delete the earlier imports that it overlaps (choir "+
			"data delete %s), and import all files with --zone %s; if %s is right, pass --zone %[3]s; "+
			"if the file is from another till, name that with --source", r.ID, review.Zone, zone))
	})
}

// zoneOf returns the zone in which an import read times without an offset, or "" if it had none.
// Files from before version 7 have no record of it, and count as read in the table's usual zone.
func zoneOf(r *engine.ImportRecord, usual string) string {
	if r.Zone == "" && !r.Sourced && !r.Open && !r.Feedback {
		return usual
	}
	return r.Zone
}

// offsetAt returns a zone's offset from UTC at a Unix time, in seconds.
func offsetAt(at float64, zone *time.Location) float64 {
	_, offset := time.Unix(int64(at), 0).In(zone).Zone()
	return float64(offset)
}
