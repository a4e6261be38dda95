// Package validate implements data validation for imported files, beyond syntax checks. File
// readers call it while they parse.
//
// An unusable row is a [BadRow]. A [BadRowLimit] skips such rows, and the [Skipped] type reports
// them.
//
// A file can also be wrong although each value is valid. A [Checker] tracks three things for every
// column: the scale of its numbers, their units, and ids that a spreadsheet has rounded. It
// compares them with the column's [History] in the table. A "jump" is a sudden change of scale,
// such as cents instead of euros. The [Totals] type detects rows of totals, and [CheckHeader]
// detects a missing header. Each finding is a [Warning], and a [Review] decides which warnings
// reject the file.
//
// Memory use does not grow with the file. The package never changes a value, and a warning contains
// no row values.
package validate

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/reasons"
	"choir.example/internal/usererr"
)

// Warning is a validation warning: one sign that a file may be wrong.
type Warning struct {
	Kind    Kind
	Level   Level
	Column  string // empty if the warning applies to whole rows
	Part    string // name of the affected file, if the input consists of several files
	Line    int    // 0 if the warning applies to all lines
	Message string // must not quote row values, because it may be stored
	Hint    string

	Pending Pending // how many numbers must be corrected to clear the warning

	partial bool         // the jump in scale affects only some of the rows
	code    reasons.Code // direction (up or down) of a sudden change of scale
	// advice replaces the usual hint of a rejected import, which offers --as-is for any correct file.
	advice string
}

// Kind is the category of a warning.
type Kind int

// The kinds of warnings.
const (
	Scale     Kind = iota // some numbers are far larger or smaller than the rest
	Units                 // currencies or percentage formats are mixed
	Rounded               // ids have lost their last digits
	BadHeader             // the header is missing, or has two rows
	Formulas              // a workbook's formulas were never calculated
	Notation              // values are ambiguous and may have been misread
	Keys                  // different rows may have the same value in the key column
	Emptied               // all values of a column are now 0 or missing
	Dates                 // day and month may be swapped, or times may be shifted
	Spelling              // an id may be written as 77, 77.0 or 77,0
	Negative              // a label that is a duration is negative
	Zone                  // times have a zone abbreviation, and need a zone that fits it
	Guests                // one customer id may stand for all guests
)

// Level is the strength of the evidence for a warning.
type Level int

// The levels of warnings.
const (
	Possible Level = iota // weak evidence; never rejects the file
	Likely                // statistics suggest an error; rejects the file
	Certain               // cells would be misread; rejects the file
)

// ID identifies the warning independently of its text.
func (w Warning) ID() reasons.Warning { return reasons.Warning{Code: w.code, Column: w.Column} }

// Text formats the warning, with its location in the named file and its hint.
func (w Warning) Text(file string) string {
	file = cmp.Or(w.Part, file)
	if w.Line > 0 {
		file = fmt.Sprintf("%s:%d", file, w.Line)
	}
	if w.Column != "" {
		file += ": column " + w.Column
	}
	return strings.TrimSuffix(file+": "+w.Message+"; "+w.Hint, "; ")
}

var (
	// ErrRejected is wrapped by the error for a file that was rejected because of validation
	// warnings.
	ErrRejected = errors.New("the file failed data validation")
	// ErrZone is wrapped together with ErrRejected if all such warnings have the kind Zone.
	ErrZone = errors.New("the times need another time zone")
	// ErrTotals is wrapped by the error for a row of totals, which can be skipped like a bad row.
	ErrTotals = errors.New("this looks like a row of totals")
)

// Review holds the inputs and results of validating one file. A zero Review has no history of
// earlier imports.
type Review struct {
	Past map[string]*History // history per column; read-only
	// Recent holds, per column, the numbers that arrived just before this file. It is used when
	// rows arrive in small batches.
	Recent map[string][]float64
	// Keyed is true if the table has a key column, so that a file can update existing rows.
	// Warnings about sudden changes of scale are then saved in the `Held` field. CheckChanges later
	// repeats the test on only the new and changed values.
	Keyed bool
	Open  int // number of rows without a label
	// Newest is the latest timestamp in the table's last rows, or zero if unknown.
	Newest time.Time
	// Daily is true if the table appears to hold daily data: its last rows are dated on several
	// different days within a few weeks.
	Daily bool
	// Draft is true if the file is being drafted. A draft itself asks about negative durations.
	Draft bool
	// Import is true if the rows are being added to a table. Only then are they checked for guests,
	// because a draft asks about them itself.
	Import bool

	Notes  Notes     // output: metadata that the table should store
	Warned []Warning // output: warnings that did not reject the file
	Totals int       // output: how many rows were skipped because they hold totals
	Clocks Clocks    // output: the kinds of times that the rows have
	// Zone is an output: the zone in which times without an offset were read, or "" if there were
	// none.
	Zone string
	// OnlyDates is an output. It is true if no time was written with a time of day.
	OnlyDates bool
	// The `Held` field is an output. It collects warnings about sudden changes of scale that have
	// not been reported yet. It is used only if the table has a key column; see CheckChanges.
	Held []Warning

	Sheet     string // output: the name of the sheet that was read, if the file is a workbook
	OnlySheet bool   // output: true if no other sheet, even a hidden one, has values

	confirmed []Warning // changes of scale that the node owner has confirmed as correct
}

// Confirms reports whether a warning that was stored by an earlier import can be treated as
// confirmed. This is the case if the node owner has confirmed a sudden change of scale in this
// file, in the same column and direction.
func (r *Review) Confirms(stored reasons.Warning) bool {
	return slices.ContainsFunc(r.confirmed, func(w Warning) bool { return w.ID() == stored })
}

// NoteClocks adds r.Clocks to the note of the time column, so that the table stores them. Dates,
// and times that are known to be in UTC, are noted as true times.
func (r *Review) NoteClocks(s *schemas.Schema) {
	for k := range s.Columns {
		if c := &s.Columns[k]; c.Kind == schemas.Time {
			note := r.Notes[c.Name]
			note.Clocks = cmp.Or(r.Clocks, ZonedClock)
			r.setNote(c.Name, note)
		}
	}
}

// maxListed limits how many warnings are listed, because a table may have thousands of columns.
const maxListed = 8

// Decide returns an error if any warning rejects the file. Otherwise it returns the texts of the
// warnings. Set `asIs` if the user has confirmed that the file is correct. Decide then considers
// only warnings about ambiguous values (the kind [Notation]).
func (r *Review) Decide(file string, all []Warning, asIs bool) (warnings []string, err error) {
	var stops, advice []string
	onlyZone := true
	onlyGuests := true
	r.Warned = nil
	for _, w := range all {
		switch {
		case asIs && w.Kind != Notation:
		case w.Level >= Likely:
			stops = append(stops, w.Text(file))
			onlyZone = onlyZone && w.Kind == Zone
			onlyGuests = onlyGuests && w.Kind == Guests
			if w.advice != "" && !slices.Contains(advice, w.advice) {
				advice = append(advice, w.advice)
			}
		default:
			r.Warned, warnings = append(r.Warned, w), append(warnings, w.Text(file))
		}
	}
	if len(stops) == 0 {
		return truncate(warnings, file), nil
	}
	err = usererr.WithKind(errors.New(strings.Join(truncate(stops, file), "\n")), ErrRejected)
	if onlyZone {
		err = usererr.WithKind(err, ErrZone)
	}
	if onlyGuests {
		err = usererr.WithKind(err, ErrGuests)
	}
	if r.Import && advice != nil {
		err = usererr.WithHint(err, "nothing was imported; "+strings.Join(advice, "; "))
	}
	return nil, err
}

func truncate(all []string, file string) []string {
	if len(all) <= maxListed+1 {
		return all
	}
	return append(slices.Clip(all[:maxListed]),
		fmt.Sprintf("%s: and %d more validation warnings", file, len(all)-maxListed))
}
