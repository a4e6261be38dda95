// Package leakage finds target leakage: inputs that are filled in only after the outcome. It
// compares labelled rows with open rows, whose outcome is not known yet and which therefore look
// like the rows that a model will be asked about.
//
// It excludes an input only if open rows lack it or hold it constant (compare.go), or if it changes
// under the same key (pairs.go). Any other difference may be drift, and makes the input a suspect.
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
	Keep    []string // inputs that the user confirmed; they are never excluded
	Fixed   bool     // the user wrote the schema, so Review must not change it

	TimeChosen  bool // the user named the time column
	DelayChosen bool // the user stated the label delay, which may be 0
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
	r := &Report{Rows: len(t.open), label: d.Schema.Label, config: c}
	if t.group != nil {
		r.group = t.group.Name
	}
	if r.Rows < minOpenRows {
		return r, nil
	}
	if t.time != nil && shareOf(t.open, t.time.is(empty)).rate() >= most {
		r.LacksTime = t.time.Name
	}
	changes := t.reviewPairs(r)
	r.Checked = !r.Closed
	if r.Closed || len(t.labelled) == 0 {
		return r, nil
	}
	comparison := newComparison(t)
	for k, input := range t.inputs {
		f := cmp.Or(changes[input], comparison.review(input))
		switch {
		case f.verdict == late && (c.Fixed || c.keeps(input.Name)):
			r.Kept = append(r.Kept, f)
		case f.verdict == late:
			r.Excluded = append(r.Excluded, f)
		case k >= len(inputs): // a suggested date
			if f.verdict < suspect && comparison.isPlanned(input) {
				r.Added = append(r.Added, input.Name)
			}
		case f.verdict == suspect:
			r.Suspects = append(r.Suspects, f)
		case f.verdict == explained:
			r.Explained = append(r.Explained, f)
		}
	}
	return r, r.apply(d)
}

func (c Config) keeps(input string) bool {
	return slices.ContainsFunc(c.Keep, func(name string) bool { return infer.SameName(name, input) })
}

// candidates returns the inputs that are read from a file's cells, and the ignored dates that the
// draft suggests as inputs.
func candidates(d *infer.Draft) (inputs, dates []schemas.Column) {
	s := d.Schema
	if s.ImageInput() != "" {
		return nil, nil
	}
	for _, c := range s.Columns {
		if s.Problem() == schemas.Totals && !slices.Contains(s.History.Plans, c.Name) {
			continue // attributes are known in advance
		}
		// An entity that is assigned after the outcome, such as a courier, leaks through its history.
		isEntity := c.Entity && !c.Key && !c.Group && s.History != nil && s.History.Horizon == ""
		if isEntity || c.Feature() && c.Name != s.Label && c.Of == "" {
			inputs = append(inputs, c)
		}
	}
	for _, c := range d.Ignored {
		if c.As != nil && c.As.Since != "" && !s.Problem().IsForecast() {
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
		infer.Exclude(d, f.Column, "known only afterwards: "+f.brief)
	}
	for _, name := range r.Added {
		infer.Include(d, name, "a planned date that open rows have too")
	}
	if d.Schema.Features() == 0 && !d.Schema.Problem().IsForecast() {
		return fmt.Errorf("%w for predicting %s, because these columns are filled in only after the "+
			"outcome: %s", ErrNoInputs, d.Schema.Label, columnsOf(r.Excluded))
	}
	return d.Schema.Validate()
}
