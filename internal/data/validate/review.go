// Package validate checks the rows of a file beyond their syntax.
//
// A row that cannot be used is a BadRow. BadRowLimit skips such rows, and Skipped reports them.
//
// A file can also look wrong although each value is valid. A Checker observes every Column: the
// scale of its numbers, their units, and ids that a spreadsheet has rounded. It compares them with
// the column's History in the table. Totals finds rows of totals, and CheckHeader a missing header.
// Each finding is a Warning, and a Review decides which warnings reject the file.
//
// Memory does not grow with the file. The package never changes a value, and a Warning holds none.
package validate

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"choir.example/internal/reasons"
	"choir.example/internal/usererr"
)

// Warning is one thing that looks wrong.
type Warning struct {
	Kind    Kind
	Level   Level
	Column  string // empty if it concerns whole rows
	Part    string // the file of the line, if the rows come from several
	Line    int    // where to look; 0 if it concerns all lines
	Message string // holds no value of a row, because a table may keep it
	Hint    string

	Pending Pending // the numbers to correct

	partial bool         // only some rows have jumped
	code    reasons.Code // the direction of a jump
}

// Kind is the subject of a warning.
type Kind int

// The kinds of warnings.
const (
	Scale     Kind = iota // numbers are far larger or smaller than others
	Units                 // currencies or forms of percentages are mixed
	Rounded               // ids have lost their last digits
	BadHeader             // the header is missing, or has two rows
	Formulas              // a workbook's formulas were never calculated
	Notation              // values may not mean what they were read as
	Keys                  // equal keys may stand for different rows
	Emptied               // a column has lost all its numbers
	Dates                 // day and month may be swapped
)

// Level says how strong the evidence is.
type Level int

// The levels of warnings.
const (
	Possible Level = iota // only ever a warning
	Likely                // statistical: it stops a file under a strict Review
	Certain               // cells are misread: it stops every file
)

// ID identifies the warning independently of its text.
func (w Warning) ID() reasons.Warning { return reasons.Warning{Code: w.code, Column: w.Column} }

// Text describes the warning for a file of a name.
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
	// ErrRejected is wrapped by the error of a file that warnings have stopped.
	ErrRejected = errors.New("the file looks wrong")
	// ErrTotals is wrapped by the error of a row of totals, which can be left out like a bad row.
	ErrTotals = errors.New("this looks like a row of totals")
)

// Review is the validation of one file. The zero value knows no earlier rows, and stops a file only
// for Certain warnings.
type Review struct {
	Past   map[string]*History // by column; only read
	Strict bool                // likely warnings stop the file too
	// by column, the numbers that came just before; for rows that come a few at a time
	Recent map[string][]float64
	Keyed  bool // jumps go to Held, until it is known which rows have changed
	Open   int  // rows without an outcome
	// the latest time in the table's last rows; zero if it is not known
	Newest time.Time
	Daily  bool // whether those rows are of several days within a few weeks, unlike monthly ones

	Notes  Notes     // result: what the table should remember
	Warned []Warning // result: the warnings that did not stop the file
	Totals int       // result: rows of totals that were left out
	Held   []Warning // result: jumps that are not decided yet

	Sheet     string // result: the name of the sheet that was read, if the file is a workbook
	OnlySheet bool   // result: no other sheet has values, not even a hidden one

	confirmed []Warning // the jumps that the owner has called right
}

// Confirms reports whether the owner has just confirmed a jump in the column and the direction of a
// stored warning.
func (r *Review) Confirms(stored reasons.Warning) bool {
	return slices.ContainsFunc(r.confirmed, func(w Warning) bool { return w.ID() == stored })
}

// maxListed bounds the warnings in an error or in warnings; a table may have thousands of columns.
const maxListed = 8

// Decide returns an error if findings reject a file, and otherwise their texts. asIs says that the
// file is right: only warnings about notation remain, which say how it was read.
func (r *Review) Decide(file string, all []Warning, asIs bool) (warnings []string, err error) {
	var stops []string
	r.Warned = nil
	for _, w := range all {
		switch {
		case asIs && w.Kind != Notation:
		case w.Level == Certain || w.Level == Likely && r.Strict:
			stops = append(stops, w.Text(file))
		default:
			r.Warned, warnings = append(r.Warned, w), append(warnings, w.Text(file))
		}
	}
	if len(stops) > 0 {
		return nil, usererr.WithKind(errors.New(strings.Join(truncate(stops, file), "\n")),
			ErrRejected)
	}
	return truncate(warnings, file), nil
}

func truncate(all []string, file string) []string {
	if len(all) <= maxListed+1 {
		return all
	}
	return append(slices.Clip(all[:maxListed]),
		fmt.Sprintf("%s: and %d more doubts", file, len(all)-maxListed))
}
