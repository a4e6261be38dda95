package ingest

import (
	"cmp"
	"math"
	"math/bits"
	"slices"
	"strings"
	"time"

	"choir.example/internal/data/validate"
	"choir.example/node/store/internal/overlap"
)

const (
	// zoneStep divides the offset of every time zone, in seconds.
	zoneStep = 15 * 60
	// maxWrongZoneShift is the largest error of a zone that is looked for, in seconds. It is less than
	// the shortest day, after which rows may simply recur.
	maxWrongZoneShift = 22 * 60 * 60
	maxSteps          = maxWrongZoneShift / zoneStep
	// minShiftedTimes is the number of times that must agree on a shift. Rows of the same time count
	// once, because they may all follow the weather or the opening hours.
	minShiftedTimes = 3
	// manyShiftedTimes is the number at which even recurring values need not nearly all agree.
	manyShiftedTimes = 100
)

// timesByValues holds the times of stored rows, by the hash of their other values.
type timesByValues map[overlap.Hash][]storedTime

type storedTime struct {
	at     float64
	clocks validate.Clocks // of a posted row's import
	// The other fields are for a row from a file.
	order     uint64  // of its last import
	zoneShift float64 // see fileZones.shift
	// otherForm is true if only one of the row's file and the new one had offsets.
	otherForm bool
	mayBeDate bool
	removed   bool // the new file removes the row
}

func (t timesByValues) sort() {
	for _, times := range t {
		slices.SortFunc(times, func(a, b storedTime) int { return cmp.Compare(a.at, b.at) })
	}
}

// between returns the part of sorted times that lies in a closed interval.
func between(times []storedTime, first, last float64) []storedTime {
	compare := func(t storedTime, at float64) int { return cmp.Compare(t.at, at) }
	from, _ := slices.BinarySearchFunc(times, first, compare)
	to, _ := slices.BinarySearchFunc(times, math.Nextafter(last, math.Inf(1)), compare)
	return times[from:to]
}

// shiftFinder finds an offset by which a file repeats stored rows, whatever is known of their
// zones.
type shiftFinder map[overlap.Hash][]shiftedRow

type shiftedRow struct {
	storedTime
	alone bool // no other stored row nearby has these values
	// copies has bit maxSteps+k set if the file has the row's values k steps later.
	copies [2*maxSteps/64 + 1]uint64
}

// isRare reports whether a row's values are unlikely to be in the file by chance.
func (r *shiftedRow) isRare() bool {
	copies := 0
	for _, word := range r.copies {
		copies += bits.OnesCount64(word)
	}
	return r.alone && copies <= 1
}

// newShiftFinder sorts the times.
func newShiftFinder(stored timesByValues) shiftFinder {
	stored.sort()
	f := shiftFinder{}
	for hash, times := range stored {
		var rows []shiftedRow
		for _, t := range times {
			// Keeping one of several close rows bounds the work for each row of the file.
			if len(rows) > 0 && t.at-rows[len(rows)-1].at < zoneStep/2 {
				continue
			}
			nearby := between(times, t.at-maxWrongZoneShift, t.at+maxWrongZoneShift)
			rows = append(rows, shiftedRow{storedTime: t, alone: len(nearby) == 1})
		}
		f[hash] = rows
	}
	return f
}

// add compares a row of the file with the stored ones.
func (f shiftFinder) add(hash overlap.Hash, at float64) {
	rows := f[hash]
	i, _ := slices.BinarySearchFunc(rows, at-maxWrongZoneShift,
		func(r shiftedRow, at float64) int { return cmp.Compare(r.at, at) })
	for ; i < len(rows) && rows[i].at <= at+maxWrongZoneShift; i++ {
		steps := math.Round((at - rows[i].at) / zoneStep)
		if math.Abs(steps*zoneStep-rows[i].zoneShift) == secondsPerDay {
			continue // the same local time on another day
		}
		bit := maxSteps + int(steps)
		rows[i].copies[bit/64] |= 1 << (bit % 64)
	}
}

// shiftEvidence describes the stored rows that one shift moves into a file's period.
type shiftEvidence struct {
	seconds   float64
	all, rare agreement
	otherForm bool // a rare row with a copy had its time in another form
}

// agreement counts some rows, those that have a copy, and the different times of the latter.
type agreement struct {
	rows, copies, times int
	last                float64
}

// add counts a row. Rows must come in order of time.
func (a *agreement) add(at float64, copied bool) {
	a.rows++
	if !copied {
		return
	}
	if a.copies == 0 || at != a.last {
		a.times++
	}
	a.copies++
	a.last = at
}

func (a agreement) reaches(share float64) bool { return float64(a.copies) >= share*float64(a.rows) }

// exceedsChance reports whether the copies are too many for a coincidence. `usual` is the number of
// copies that wrong shifts find.
//
// Few copies must be nearly all rows. Of many, a third is enough, because the shift changes with
// summer time.
func (e *shiftEvidence) exceedsChance(usual int) bool {
	reaches := func(share float64) bool { return e.all.reaches(share) && e.rare.reaches(share) }
	standsOut := e.all.copies >= 2*usual
	return e.otherForm && reaches(1./2) ||
		e.rare.times >= minShiftedTimes && reaches(4./5) ||
		e.rare.times >= minRepeatedRows && reaches(1./3) ||
		standsOut && e.all.times >= minRepeatedRows && e.all.reaches(4./5) ||
		standsOut && e.all.times >= manyShiftedTimes && e.all.reaches(1./3)
}

// common returns the shift that explains most stored rows of a file's period. It has no copies if
// chance explains every shift.
func (f shiftFinder) common(file period) shiftEvidence {
	var rows []*shiftedRow
	for _, same := range f {
		for i := range same {
			rows = append(rows, &same[i])
		}
	}
	slices.SortFunc(rows, func(a, b *shiftedRow) int { return cmp.Compare(a.at, b.at) })
	shifts := make([]shiftEvidence, 2*maxSteps+1)
	for _, r := range rows {
		rare := r.isRare()
		for bit := range shifts {
			e := &shifts[bit]
			e.seconds = float64(bit-maxSteps) * zoneStep
			copied := r.copies[bit/64]&(1<<(bit%64)) != 0
			if e.seconds == 0 || !copied && !file.contains(r.at+e.seconds) {
				continue
			}
			e.all.add(r.at, copied)
			if rare {
				e.rare.add(r.at, copied)
				e.otherForm = e.otherForm || copied && r.otherForm
			}
		}
	}
	slices.SortStableFunc(shifts, func(a, b shiftEvidence) int { return b.all.copies - a.all.copies })
	usual := shifts[2].all.copies // summer time may make two shifts right
	for _, e := range shifts {
		if e.exceedsChance(usual) {
			return e
		}
	}
	return shiftEvidence{}
}

// shiftText describes a shift, as in "5h30m later".
func shiftText(seconds float64) string {
	text := strings.TrimSuffix((time.Duration(math.Abs(seconds)) * time.Second).String(), "0s")
	text = strings.Replace(text, "h0m", "h", 1)
	if seconds < 0 {
		return text + " earlier"
	}
	return text + " later"
}
