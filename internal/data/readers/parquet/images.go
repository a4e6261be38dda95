package parquet

import (
	"errors"
	"fmt"
	"io"
	"slices"

	"choir.example/internal/data/readers/grid"

	"github.com/parquet-go/parquet-go/format"
)

// ImageTable reads a Parquet file whose rows contain image files.
type ImageTable struct {
	Images  []string // columns of bytes, or of Hugging Face's {bytes, path} records
	Scalars []string // the other readable columns, except lists
	r       *reader
}

// OpenImages reads a file's metadata.
func OpenImages(file grid.File) (_ *ImageTable, err error) {
	defer grid.Contain(&err)
	t := &ImageTable{}
	if t.r, err = open(file, Zones{}); err != nil {
		return nil, err
	}
	for i := range t.r.fields {
		switch c := &t.r.Columns[i]; {
		case t.r.fields[i].selectBytes():
			t.Images, c.Unreadable = append(t.Images, c.Name), ""
		case c.Unreadable == "" && !c.List:
			t.Scalars = append(t.Scalars, c.Name)
		}
	}
	return t, nil
}

// selectBytes narrows the field to its leaf of raw bytes, and reports whether it has one.
func (f *field) selectBytes() bool {
	leaf := *f
	if f.nested {
		record, members := f.elements[0], f.elements[1:]
		i := slices.IndexFunc(members, func(e format.SchemaElement) bool { return e.Name == "bytes" })
		if i < 0 || len(members) != f.leaves {
			return false
		}
		record.NumChildren.V, leaf = 1, field{name: f.name, leaf: f.leaf + i}
		if _, err := leaf.walk([]format.SchemaElement{record, members[i]}, 1, 0, 0); err != nil {
			return false
		}
	}
	if leaf.lists > 0 || leaf.element.Type.V != format.ByteArray || logical(leaf.element) != nil {
		return false
	}
	*f = leaf
	f.raw = true
	return true
}

func (t *ImageTable) index(column string) int {
	return slices.IndexFunc(t.r.Columns, func(c grid.Column) bool { return c.Name == column })
}

// IsText reports whether one of t.Scalars is read as words, which strings and booleans are.
func (t *ImageTable) IsText(column string) bool { return t.r.fields[t.index(column)].width == 0 }

// Each passes the given columns of every row to a callback, which must not keep the slice. An
// image's cell holds the bytes of its file.
func (t *ImageTable) Each(columns []string, each func([]grid.Cell) error) (err error) {
	defer grid.Contain(&err)
	for i, c := range t.r.Columns {
		t.r.Columns[i].Skip = !slices.Contains(columns, c.Name)
	}
	selected := make([]grid.Cell, len(columns))
	for {
		_, cells, err := t.r.next()
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		for i, name := range columns {
			cell := &cells[t.index(name)]
			selected[i] = grid.Cell{Text: cell.String(), Number: cell.Number}
		}
		if err := each(selected); err != nil {
			return fmt.Errorf("row %d: %w", t.r.row, err)
		}
	}
}
