package data

import (
	"io"

	"choir.example/internal/data/infer"
	"choir.example/internal/data/readers"
)

type (
	// Draft is a schema that the rows of a file fit, with notes about what only a person can
	// decide.
	Draft = infer.Draft
	// DraftOptions say what the caller knows about the columns of a file.
	DraftOptions = infer.DraftOptions
	// Ignored is a column of the file that the draft leaves out.
	Ignored = infer.Ignored
)

// ErrLabel is wrapped by errors about a file whose label must be named, or named otherwise.
var ErrLabel = infer.ErrLabel

// Draft reads a whole file and drafts a schema for it. The file can then be read with this schema
// and the same how. See [infer.FromReader].
func (f Format) Draft(r io.Reader, name string, how CSV) (*Draft, error) {
	return infer.FromReader(readers.Format(f), r, name, how)
}

// DraftFor is Draft with options. The file must be read with the draft's How. See [infer.FromFile].
func (f Format) DraftFor(r io.ReadSeeker, name string, how CSV, want DraftOptions) (*Draft, error) {
	return infer.FromFile(readers.Format(f), r, name, how, want)
}

// ToShare returns a table's schema with only those words that people have set, or that a draft of
// its rows might list: frequent ones that do not look personal. See [infer.ToShare].
func ToShare(table, set *Schema, rows func(each func(Row)) error) (*Schema, error) {
	return infer.ToShare(table, set, rows)
}
