// Package leakage finds target leakage: inputs that are filled in only after the outcome. It
// compares labelled rows with open rows, whose outcome is not known yet and which therefore look
// like the rows that a model will be asked about.
//
// An input is late if most open rows lack it or hold a placeholder, while labelled rows do not
// (compare.go), or if an outcome erases it. It is not late if the calendar or the shop explains the
// difference (explain.go). Labelled rows that are still open explain nothing (unfinished.go).
// A date is also late if the outcome moves it (dates.go).
// The check reads cells rather than rows of the schema, because open rows need not fit the schema.
package leakage

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"choir.example/internal/data/infer"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
)

// File is a data file with its format options.
type File struct {
	Path   string
	Format readers.Format
	How    readers.CSV
}

// Config describes the rows to compare.
type Config struct {
	Files []File // one per shop
	// Open lists files of open rows. If it is empty, the unlabelled rows of Files are the open rows.
	Open    []File
	NodesBy string   // the column that names each row's shop; may be empty
	Keep    []string // inputs that are never excluded
	Fixed   bool     // the user wrote the schema, so Review must not change it
}

// minOpenRows is the minimum number of open rows for a check. Fewer rows without a label may be
// totals or mistakes.
const minOpenRows = 10

// ErrNoInputs is wrapped by the error that Review returns if every input is late.
var ErrNoInputs = errors.New("no input is left")

// Review compares the labelled rows with the open rows. Unless c.Fixed is set, it moves late inputs
// to the draft's ignore list, and adds the suggested dates that are not late. The report is nil if
// the rows have no inputs that could be late, as with images or a purchase history.
func Review(d *infer.Draft, c Config) (*Report, error) {
	inputs, dates := candidates(d)
	if len(inputs)+len(dates) == 0 || c.Files[0].Format == readers.FormatText {
		return nil, nil
	}
	t, err := readTable(d.Schema, slices.Concat(inputs, dates), c)
	if err != nil {
		return nil, err
	}
	r := &Report{Rows: len(t.open), Checked: len(t.open) >= minOpenRows, fixed: c.Fixed}
	if k := schemas.GroupIndex(d.Schema); k >= 0 {
		r.group = d.Schema.Columns[k].Name
	}
	if r.Checked && !t.openIsUnlabelled {
		t.reviewCopies(r)
	}
	// Without labelled rows there is nothing to compare, and nothing to train on either.
	if !r.Checked || len(t.labelled) == 0 {
		return r, nil
	}
	if t.time != nil && t.difference(t.time) != nil {
		r.LacksTime = t.time.Name
	}
	for _, input := range t.inputs[:len(inputs)] {
		kept := func(name string) bool { return infer.SameName(name, input.Name) }
		late := t.movedDate(input)
		if diff := cmp.Or(t.difference(input), t.erased(input)); diff != nil && !t.explains(diff) {
			late = new(diff.finding())
			r.Unfinished = max(r.Unfinished, len(t.unfinished(diff)))
		} else if diff != nil && late == nil {
			r.Explained = append(r.Explained, diff.finding())
		}
		switch {
		case late == nil:
		case c.Fixed || slices.ContainsFunc(c.Keep, kept):
			r.Kept = append(r.Kept, *late)
		default:
			r.Excluded = append(r.Excluded, *late)
		}
	}
	for _, date := range t.inputs[len(inputs):] {
		if late := t.lateDate(date); late != nil {
			r.Excluded = append(r.Excluded, *late)
		} else if r.LacksTime == "" && t.isUsable(date) {
			r.Added = append(r.Added, date.Name)
		}
	}
	return r, r.apply(d)
}

// candidates returns the inputs that are read from a file's cells, and the ignored dates that the
// draft suggests as inputs.
func candidates(d *infer.Draft) (inputs, dates []schemas.Column) {
	s := d.Schema
	if s.ImageInput() != "" {
		return nil, nil
	}
	for _, c := range s.Columns {
		// An entity that is assigned after the outcome, such as a courier, leaks through its history.
		isEntity := c.Entity && !c.Key && !c.Group && s.History != nil && s.History.Horizon == ""
		if isEntity || c.Feature() && c.Name != s.Label && c.Of == "" {
			inputs = append(inputs, c)
		}
	}
	for _, c := range d.Ignored {
		if c.As != nil && c.As.Since != "" {
			dates = append(dates, *c.As)
		}
	}
	return inputs, dates
}

// apply changes the draft as the report says.
func (r *Report) apply(d *infer.Draft) error {
	if len(r.Excluded)+len(r.Added) == 0 {
		return nil
	}
	for _, f := range r.Excluded {
		infer.Exclude(d, f.Column,
			"target leakage: "+f.Reason+"; to use it as an input, pass --keep")
	}
	for _, name := range r.Added {
		infer.Include(d, name, "open rows have this date, so it is known at prediction time")
	}
	if d.Schema.Features() == 0 {
		return fmt.Errorf("%w for predicting %s, because these columns are filled in only after the "+
			"outcome: %s", ErrNoInputs, d.Schema.Label, columnsOf(r.Excluded))
	}
	return d.Schema.Validate()
}
