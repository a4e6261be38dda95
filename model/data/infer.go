package data

import (
	"io"

	"choir.example/internal/data/infer"
	"choir.example/internal/data/readers"
)

type (
	// Draft is a schema inferred from the rows of a file, with the columns that it omits and warnings
	// for the user. See [choir.example/internal/data/infer.Draft].
	Draft = infer.Draft
	// DraftOptions holds the caller's hints about the columns of a file.
	// See [choir.example/internal/data/infer.DraftOptions].
	DraftOptions = infer.DraftOptions
	// Ignored describes a column of the file that the draft omits.
	// See [choir.example/internal/data/infer.Ignored].
	Ignored = infer.Ignored
)

// ErrLabel is wrapped by the error returned when no label column can be chosen. The caller must
// name the label, or name a different one.
var ErrLabel = infer.ErrLabel

// Draft reads a whole file and infers a schema for it. The file can then be read with that schema
// and the same format options. It is for local use, and lists even rare classes and items. See
// [infer.FromReader].
func (f Format) Draft(r io.Reader, name string, how CSV) (*Draft, error) {
	return infer.FromReader(readers.Format(f), r, name, how)
}

// DraftFor is like Draft but accepts hints about the columns. To read the file with the resulting
// schema, use the format options in the result's `How` field. See [infer.FromFile].
func (f Format) DraftFor(r io.ReadSeeker, name string, how CSV, want DraftOptions) (*Draft, error) {
	return infer.FromFile(readers.Format(f), r, name, how, want)
}

// ToShare returns a version of a table's schema that is suitable for sharing. It keeps the
// categories and ids that the user has listed explicitly, in the schema `set`. It keeps other
// categories and ids only if they are frequent and do not look like personal data. See
// [infer.ToShare].
func ToShare(table, set *Schema, rows func(each func(Row)) error) (*Schema, error) {
	return infer.ToShare(table, set, rows)
}
