package validate

import (
	"cmp"
	"math"

	"choir.example/internal/data/schemas"
)

// Notes maps column names to the validation metadata that a table stores with an import.
type Notes map[string]Note

// Note holds facts about one column of an imported file that cannot be derived from the stored
// rows. It contains no row values.
type Note struct {
	Units string `json:"units,omitempty"` // space-separated units
	// Digits describes the column's ids that have more than 15 digits. It is digitsKept if those
	// ids were intact. It is digitsZero if they looked rounded but the node owner accepted them.
	Digits string `json:"digits,omitempty"`
	// FloatIDs is true if the table's hashed ids are written like 77.0, and CommaIDs if like 77,0.
	// MixedIDs is true if the node owner has accepted several spellings.
	FloatIDs bool `json:"float_ids,omitempty"`
	CommaIDs bool `json:"comma_ids,omitempty"`
	MixedIDs bool `json:"mixed_ids,omitempty"`
	Jumped   bool `json:"jumped,omitempty"` // a jump in scale was detected
	// the guest words, such as Cash, that the node owner confirmed as real customers
	Customers schemas.GuestWords `json:"customers,omitempty"`
	// the node owner confirmed that the new scale is correct
	Confirmed bool `json:"confirmed,omitempty"`
	// the scale changed in only some rows, so both scales are valid
	Part bool `json:"part,omitempty"`
	// the node owner accepted a column of only 0 or missing values
	Void bool `json:"void,omitempty"`
	Sign Sign `json:"sign,omitempty"`
	// Absent is true if some rows did not have this column at all. The import's missing values are
	// then left out of the column's History.
	Absent bool `json:"absent,omitempty"`
	// Former is the unit that was in use before a confirmed change of unit. It is kept until a
	// later file shows whether the change was permanent.
	Former string `json:"former,omitempty"`
	// Since is set only for an import that consists of many batches of rows. It is the Unix time at
	// which the last batch with a confirmed jump in scale arrived.
	Since int64 `json:"since,omitempty"`
	// Clocks is set only for the time column of such an import. It does not cover the rows that
	// arrived before the Unix time ClocksSince, because version 6 kept no such record.
	Clocks      Clocks `json:"clocks,omitempty"`
	ClocksSince int64  `json:"clocks_since,omitempty"`
}

// Clocks is the set of the kinds of times that some rows had.
type Clocks uint8

// The kinds of times. A date without a time of day is neither.
const (
	LocalClock   Clocks = 1 << iota // a time of day in an unknown zone, which is stored as UTC
	ZonedClock                      // a time in a known zone, or the node's time
	GuessedClock                    // the time of a prediction, which stands in for that of its sale
)

// With merges the notes n with `later`, the notes of a later batch of the same import. It returns
// the result and modifies neither input.
//
// If the node owner confirmed a jump in scale in the later batch, the result records that batch's
// arrival time in Note.Since. Note.Jumped is not set, because it would mark the whole import and
// not just that batch.
func (n Notes) With(later Notes, arrived int64) Notes {
	all := Notes{}
	for name, note := range n {
		all[name] = note
	}
	for name, note := range later {
		old := all[name]
		old.Units, old.Digits = cmp.Or(note.Units, old.Units), cmp.Or(note.Digits, old.Digits)
		old.Void, old.Absent = old.Void || note.Void, old.Absent || note.Absent
		old.FloatIDs = old.FloatIDs || note.FloatIDs
		old.CommaIDs = old.CommaIDs || note.CommaIDs
		if old.Clocks == 0 && note.Clocks != 0 {
			old.ClocksSince = arrived
		}
		old.Clocks |= note.Clocks
		old.Sign = max(old.Sign, note.Sign)
		old.MixedIDs = old.MixedIDs || note.MixedIDs
		old.Customers |= note.Customers
		if note.Units != "" {
			old.Former = note.Former
		}
		if note.Confirmed {
			old.Since = arrived
		}
		if old != (Note{}) {
			all[name] = old
		}
	}
	return all
}

// History summarises the values that one column had in a table's earlier imports. It is rebuilt
// from a sample of the stored rows for each new file, so erased or deleted rows leave no trace.
//
// To build it, go through the imports from newest to oldest. For each import, call StartImport, and
// then pass each value to the Number method.
type History struct {
	// Bound is the largest absolute value in the column's declared range. It is set only if the
	// schema lets imports widen that range, and is 0 otherwise.
	Bound float64

	units, former, digits string
	spelling              schemas.Spelling   // see Note.spelling
	mixedIDs              bool               // see Note
	customers             schemas.GuestWords // see Note
	sign                  Sign
	hashes                map[float64]bool // a sample of the stored ids; see Hash
	negatives             Negatives        // of all sampled values, in the column's unit
	// `since` holds the column's values from after the last confirmed jump in scale, and `before`
	// holds the earlier values. Both scales are accepted until later imports show whether the jump
	// is permanent.
	since, before histogram
	// target is the histogram to which Number adds the values of the current import. It is nil if
	// that import is ignored.
	target  *histogram
	imports int
	// confirmed is true once StartImport has seen an import whose jump in scale the node owner
	// confirmed.
	confirmed bool
	// settled is true if a confirmed jump in scale has proved permanent. The imports before the
	// jump are then ignored.
	settled bool

	// The `batches` histogram is for imports that consist of many batches of rows. If the node
	// owner confirmed a jump in scale in one batch, it holds the values of that batch and of the
	// import's later batches.
	batches histogram
	// `from` is the arrival time of the current import's last batch with a confirmed jump in scale.
	// It is 0 if the import has no such batch.
	from int64

	// These fields count the rows in which the column is neither 0 nor missing. `fill` covers all
	// imports that were not ignored, and `currentFill` covers only the current import.
	fill, currentFill fillRate
	// wasEmpty is true if a previously processed import had only zeros or missing values in this
	// column.
	wasEmpty bool
	absent   bool // some rows of the current import lacked the column

	// categoryRuns counts the values of a categorical column that differ from the preceding one.
	categoryRuns int
	lastCategory float64
}

// importsToSettle is the number of imports after which a confirmed jump in scale counts as
// permanent. The imports before the jump are then ignored.
const importsToSettle = 3

// StartImport prepares the History to receive the values of the next import. `note` holds that
// import's validation metadata. Add imports from newest to oldest.
func (p *History) StartImport(note Note) {
	if p.units == "" {
		p.units, p.former = note.Units, note.Former
	}
	p.digits = cmp.Or(p.digits, note.Digits)
	p.spelling = cmp.Or(p.spelling, note.spelling())
	p.sign = max(p.sign, note.Sign)
	p.mixedIDs = p.mixedIDs || note.MixedIDs
	p.customers |= note.Customers
	p.wasEmpty = p.wasEmpty || note.Void || p.currentFill.isEmpty()
	p.currentFill, p.from, p.absent = fillRate{}, note.Since, note.Absent
	switch {
	case note.Jumped && !note.Confirmed, p.settled:
		p.target = nil
	case p.confirmed:
		p.target = &p.before
	default:
		p.target, p.confirmed = &p.since, note.Confirmed
		p.settled = note.Confirmed && !note.Part && p.imports >= importsToSettle
	}
	p.imports++
}

// Number adds a stored value x of the current import to the history. `arrived` is the arrival time
// of the value's row.
func (p *History) Number(x float64, arrived int64) {
	p.negatives.observe(x)
	if p.from > 0 && arrived >= p.from {
		p.batches.observe(0, x)
	}
	if p.target != nil && !(p.absent && math.IsNaN(x)) {
		p.target.observe(0, x)
		p.fill.observe(math.Abs(x) > 0)
		p.currentFill.observe(math.Abs(x) > 0)
	}
}

// Category is like Number for a categorical column (see IsCategorical).
func (p *History) Category(x float64) {
	filled := !math.IsNaN(x)
	if p.absent && !filled {
		return
	}
	p.fill.observe(filled)
	p.currentFill.observe(filled)
	if filled && x != p.lastCategory {
		p.categoryRuns++
		p.lastCategory = x
	}
}

// minHistory is the minimum number of earlier values needed to establish a column's usual scale.
const minHistory = 30

// checkJump returns a warning if a file's numbers are far larger or smaller than the column's
// earlier numbers. If there are too few earlier numbers, it also looks for two different scales
// within the file. It returns nil if it finds neither.
func (p *History) checkJump(file *histogram, recent []float64) *Warning {
	w := file.compare(&p.since, &p.before)
	if w == nil && len(recent) > 0 && file.n > 0 && file.n < len(recent) {
		w = file.compareRecent(recent, &p.since)
	}
	for _, other := range []*histogram{&p.before, &p.batches} {
		if w != nil && other.n > 0 && file.compare(other, &p.since) == nil {
			return nil
		}
	}
	if w == nil && p.since.n < minHistory && !p.confirmed {
		return file.findTwoScales()
	}
	if w == nil {
		return p.checkFewRows(file)
	}
	return w
}
