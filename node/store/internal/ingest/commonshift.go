package ingest

import (
	"cmp"
	"maps"
	"math"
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
	// minShiftedTimes is the number of times that must agree on a shift. Rows of the same time count
	// once, because they may all follow the weather or the opening hours.
	minShiftedTimes = 3
)

// timesByValues holds the times of stored rows, by the hash of their other values.
type timesByValues map[overlap.Hash][]storedTime

type storedTime struct {
	at     float64
	clocks validate.Clocks // of the row's import
}

// shiftFinder finds an offset by which a file repeats stored rows, whatever is known of their zones.
// It uses only rows whose values occur at no other time nearby, since others match at many offsets.
type shiftFinder map[overlap.Hash][]rareRow

type rareRow struct {
	at     float64
	copies int     // the file's rows with these values, at different offsets
	shift  float64 // of the last copy, in seconds
}

// newShiftFinder sorts the times.
func newShiftFinder(stored timesByValues) shiftFinder {
	f := shiftFinder{}
	for hash, times := range stored {
		slices.SortFunc(times, func(a, b storedTime) int { return cmp.Compare(a.at, b.at) })
		for i, t := range times {
			if (i == 0 || t.at-times[i-1].at > maxWrongZoneShift) &&
				(i == len(times)-1 || times[i+1].at-t.at > maxWrongZoneShift) {
				f[hash] = append(f[hash], rareRow{at: t.at})
			}
		}
	}
	return f
}

// add compares a row of the file with the stored ones.
func (f shiftFinder) add(hash overlap.Hash, at float64) {
	rows := f[hash]
	i, _ := slices.BinarySearchFunc(rows, at-maxWrongZoneShift,
		func(r rareRow, at float64) int { return cmp.Compare(r.at, at) })
	for ; i < len(rows) && rows[i].at <= at+maxWrongZoneShift; i++ {
		if r, shift := &rows[i], zoneShift(rows[i].at, at); r.copies == 0 || shift != r.shift {
			r.copies++
			r.shift = shift
		}
	}
}

// zoneShift rounds the seconds from one time to another to a possible offset between zones.
func zoneShift(from, to float64) float64 { return zoneStep * math.Round((to-from)/zoneStep) }

// common returns the shift that explains the stored rows of a file's period, and the number of its
// copies. That is 0 if there is no such shift.
//
// A few copies must be over three quarters of the rows that the shift moves into the period. Of many,
// a third is enough, because the shift changes with summer time.
func (f shiftFinder) common(file period) (shift float64, copies int) {
	var all []float64
	byShift := map[float64][]float64{}
	for _, rows := range f {
		for _, r := range rows {
			if r.copies <= 1 {
				all = append(all, r.at)
			}
			if r.copies == 1 && r.shift != 0 {
				byShift[r.shift] = append(byShift[r.shift], r.at)
			}
		}
	}
	slices.Sort(all)
	for _, d := range slices.Sorted(maps.Keys(byShift)) {
		n := len(byShift[d])
		times := len(slices.Compact(slices.Sorted(slices.Values(byShift[d]))))
		from, _ := slices.BinarySearch(all, file.first-d)
		to, _ := slices.BinarySearch(all, file.last-d+1)
		nearlyAll := times >= minShiftedTimes && 4*n > 3*(to-from)
		many := times >= minRepeatedRows && 3*n >= to-from
		if n > copies && (nearlyAll || many) {
			shift = d
			copies = n
		}
	}
	return shift, copies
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
