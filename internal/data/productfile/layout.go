package productfile

import (
	"cmp"
	"fmt"
	"slices"
)

// None stands for no column in Options.Columns.
const None = "none"

// Columns names the columns of a file by their purpose.
type Columns struct {
	ID         string   `json:"id,omitempty"`
	Title      string   `json:"title,omitempty"`
	Available  string   `json:"available,omitempty"`
	Published  []string `json:"published,omitempty"`  // always guessed
	Attributes []string `json:"attributes,omitempty"` // in the form of AttributeName
	Ignored    []string `json:"ignored,omitempty"`
}

// Layout is what a catalogue remembers of its files.
type Layout struct {
	Attributes []string `json:"attributes"` // sorted
	// HasTitleColumn is true if titles came from a column other than a description.
	HasTitleColumn bool `json:"has_title_column,omitempty"`
	// Chosen holds the columns that the owner has named or left out. A guess is never remembered,
	// because it may mean something else in the next file.
	Chosen Columns `json:"chosen"`
}

// After returns the layout after a file with the columns `read` has been imported.
func (l Layout) After(o Options, read Columns) (Layout, error) {
	next := Layout{Attributes: slices.Clone(read.Attributes), Chosen: Columns{
		ID:        cmp.Or(o.Columns.ID, l.Chosen.ID),
		Title:     cmp.Or(o.Columns.Title, l.Chosen.Title),
		Available: cmp.Or(o.Columns.Available, l.Chosen.Available),
		Ignored:   l.Chosen.Ignored,
	}}
	// A file that was read without a column must not disable that column in other files.
	if o.Columns.Title == None {
		next.Chosen.Title = l.Chosen.Title
	}
	if o.Columns.Available == None {
		next.Chosen.Available = l.Chosen.Available
	}
	if o.Columns.Attributes != nil {
		next.Chosen.Ignored = read.Ignored
	}
	next.HasTitleColumn = read.Title != "" && joined(read.Title) != "description"
	if !o.Replace {
		next.HasTitleColumn = next.HasTitleColumn || l.HasTitleColumn
		next.Attributes = append(next.Attributes, l.Attributes...)
	}
	slices.Sort(next.Attributes)
	next.Attributes = slices.Compact(next.Attributes)
	if len(next.Attributes) > MaxAttributes {
		return l, columnsError(fmt.Errorf("the catalogue would have %d attributes, but is limited "+
			"to %d", len(next.Attributes), MaxAttributes))
	}
	return next, nil
}
