package ingest

import (
	"fmt"
	"math"

	"choir.example/internal/data/records"
)

// rounding finds the stored rows that a file repeats with more or less precise times, as when a
// spreadsheet has dropped the seconds.
type rounding struct {
	unit float64 // in seconds
	lost string  // what a time in whole units lacks

	file   wholeTimes
	stored map[uint64]wholeTimes // by import
	// anyWhole and anyPrecise say whether most times of some import are whole, or are not.
	anyWhole, anyPrecise bool
	// finer and coarser count the file's rows that have a stored copy with a whole time, and those
	// with a whole time that have a more precise one.
	finer, coarser int
}

// wholeTimes counts some times, and those in whole units among them.
type wholeTimes struct{ all, whole int }

func (w *wholeTimes) add(whole bool) {
	w.all++
	if whole {
		w.whole++
	}
}

func (w wholeTimes) mostlyWhole() bool { return 2*w.whole > w.all }

func newRoundings() []*rounding {
	return []*rounding{{unit: secondsPerDay, lost: "time of day"}, {unit: 60, lost: "seconds"},
		{unit: 1, lost: "fractions of a second"}}
}

func (r *rounding) isWhole(at float64, mayBeDate bool) bool {
	if r.unit == secondsPerDay {
		return mayBeDate
	}
	return math.Mod(at, r.unit) == 0
}

func (r *rounding) addStored(t storedTime) {
	if r.stored == nil {
		r.stored = map[uint64]wholeTimes{}
	}
	times := r.stored[t.order]
	times.add(r.isWhole(t.at, t.mayBeDate))
	r.stored[t.order] = times
}

// endStored must be called between addStored and add.
func (r *rounding) endStored() {
	for _, times := range r.stored {
		r.anyWhole = r.anyWhole || times.mostlyWhole()
		r.anyPrecise = r.anyPrecise || !times.mostlyWhole()
	}
}

// add compares a row of the file with the sorted times of the stored rows that have its values.
func (r *rounding) add(at float64, mayBeDate bool, stored []storedTime) {
	whole := r.isWhole(at, mayBeDate)
	r.file.add(whole)
	if whole && !r.anyPrecise || !whole && !r.anyWhole {
		return
	}
	// A time is cut off, or rounded up by at most half a minute.
	up := min(r.unit, 60) / 2
	near := between(stored, at-r.unit, at+up)
	if whole {
		near = between(stored, at-up, at+r.unit)
	}
	for _, t := range near {
		switch {
		case t.removed, math.Abs(t.at-at) == r.unit, r.isWhole(t.at, t.mayBeDate) == whole,
			r.stored[t.order].mostlyWhole() == whole:
			continue
		case whole:
			r.coarser++
		default:
			r.finer++
		}
		return
	}
}

// checkRounding rejects a file if it shares a row with an import, and only one has mostly whole
// times.
func (p *planner) checkRounding(r *rounding, stored rowSet) error {
	const text = "%s may repeat those of %s, and would then be stored twice, because %s no %s"
	switch {
	case r.coarser > 0 && r.file.mostlyWhole():
		return p.rejectTimes(fmt.Sprintf(text, p.countRows(r.coarser), p.filesOf(stored),
			"this file's times have", r.lost),
			"export them with their "+r.lost+"; a spreadsheet may have changed them; to do without, "+
				p.replaceHint())
	case r.finer > 0 && !r.file.mostlyWhole():
		return p.rejectTimes(fmt.Sprintf(text, p.countRows(r.finer), p.filesOf(stored),
			"the stored times have", r.lost), p.replaceHint())
	}
	return nil
}

// replaceHint says how a file can take the place of the stored rows of its days.
func (p *planner) replaceHint() string {
	if p.onlyAdds || p.declared != "" && p.declared != records.Complete {
		return "delete the earlier imports that it overlaps"
	}
	return "pass --replace once, with a file that has all rows of its days"
}
