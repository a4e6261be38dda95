// Package validate says when a file of rows looks wrong, although every value in it can be read.
//
// A Column watches values as they are read: their scale, their units, and ids that a spreadsheet
// has rounded. They are compared with the Past of their table. Totals finds rows of totals, and
// Header judges the names of columns. Each finding is a Doubt, and a Review decides which doubts
// stop the file.
//
// Memory does not grow with the file. The package never changes a value, and a Doubt holds none.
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

// Doubt is one thing that looks wrong.
type Doubt struct {
	Kind   Kind
	Level  Level
	Column string // empty if it concerns whole rows
	Part   string // the file of the line, if the rows come from several
	Line   int    // where to look; 0 if it concerns all lines
	What   string // holds no value of a row, because a table may keep it
	Cure   string

	Pending Pending // the numbers to correct

	part bool         // only some rows have jumped
	code reasons.Code // the direction of a jump
}

// Kind is the subject of a doubt.
type Kind int

// The kinds of doubts.
const (
	Scale    Kind = iota // numbers are far larger or smaller than others
	Units                // currencies or forms of percentages are mixed
	Rounded              // ids have lost their last digits
	Names                // the header is missing, or has two rows
	Formulas             // a workbook's formulas were never calculated
	Spelling             // values may not mean what they were read as
	Keys                 // equal keys may stand for different rows
	Void                 // a column has lost all its numbers
	Dates                // day and month may be swapped
)

// Level says how strong the evidence is.
type Level int

// The levels of doubts.
const (
	Possible Level = iota // only ever a warning
	Likely                // statistical: it stops a file under a strict Review
	Sure                  // cells are misread: it stops every file
)

// ID identifies the warning independently of its text.
func (d Doubt) ID() reasons.Warning { return reasons.Warning{Code: d.code, Column: d.Column} }

// In describes the doubt for a file of a name.
func (d Doubt) In(file string) string {
	file = cmp.Or(d.Part, file)
	if d.Line > 0 {
		file = fmt.Sprintf("%s:%d", file, d.Line)
	}
	if d.Column != "" {
		file += ": column " + d.Column
	}
	return strings.TrimSuffix(file+": "+d.What+"; "+d.Cure, "; ")
}

var (
	// ErrDoubt is wrapped by the error of a file that doubts have stopped.
	ErrDoubt = errors.New("the file looks wrong")
	// ErrTotals is wrapped by the error of a row of totals, which can be left out like a bad row.
	ErrTotals = errors.New("this looks like a row of totals")
)

// Review is the judgement of one file. The zero value knows no earlier rows, and stops a file only
// for sure doubts.
type Review struct {
	Past   map[string]*Past // by column; only read
	Strict bool             // likely doubts stop the file too
	// by column, the numbers that came just before; for rows that come a few at a time
	Recent map[string][]float64
	Keyed  bool // jumps go to Held, until it is known which rows are News
	Open   int  // rows without an outcome
	// the latest time in the table's last rows; zero if it is not known
	Newest time.Time
	Daily  bool // whether those rows are of several days within a few weeks, unlike monthly ones

	Notes  Notes   // result: what the table should remember
	Warned []Doubt // result: the doubts that did not stop the file
	Totals int     // result: rows of totals that were left out
	Held   []Doubt // result: jumps that are not decided yet

	Sheet     string // result: the name of the sheet that was read, if the file is a workbook
	OnlySheet bool   // result: no other sheet has values, not even a hidden one

	confirmed []Doubt // the jumps that the owner has called right
}

// Settles reports whether the owner has just confirmed a jump in the column and the direction of a
// stored warning.
func (r *Review) Settles(w reasons.Warning) bool {
	return slices.ContainsFunc(r.confirmed, func(d Doubt) bool { return d.ID() == w })
}

// mostNamed bounds the doubts in an error or in warnings; a table may have thousands of columns.
const mostNamed = 8

// Decide returns an error if doubts stop a file, and otherwise its warnings. asIs says that the
// file is right: only doubts about spelling remain, which say how it was read.
func (r *Review) Decide(file string, all []Doubt, asIs bool) (warnings []string, err error) {
	var stops []string
	r.Warned = nil
	for _, d := range all {
		switch {
		case asIs && d.Kind != Spelling:
		case d.Level == Sure || d.Level == Likely && r.Strict:
			stops = append(stops, d.In(file))
		default:
			r.Warned, warnings = append(r.Warned, d), append(warnings, d.In(file))
		}
	}
	if len(stops) > 0 {
		return nil, usererr.WithKind(errors.New(strings.Join(firstOf(stops, file), "\n")), ErrDoubt)
	}
	return firstOf(warnings, file), nil
}

func firstOf(all []string, file string) []string {
	if len(all) <= mostNamed+1 {
		return all
	}
	return append(slices.Clip(all[:mostNamed]),
		fmt.Sprintf("%s: and %d more doubts", file, len(all)-mostNamed))
}
