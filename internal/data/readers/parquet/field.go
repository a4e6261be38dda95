package parquet

import (
	"cmp"
	"fmt"
	"time"

	"choir.example/internal/data/readers/grid"
	"choir.example/internal/data/timezone"

	"github.com/parquet-go/parquet-go/deprecated"
	"github.com/parquet-go/parquet-go/format"
)

// field is a top-level column of a Parquet file. It consists of primitive columns, called leaves. A
// nested field can have several leaves. Each row group has one column chunk for each leaf.
type field struct {
	name    string
	leaf    int  // index of the field's first leaf
	leaves  int  // number of leaves
	nested  bool // true for a group that is not a list
	depth   int  // number of schema elements on the path from the field to its last leaf
	lists   int  // number of repeated (list) elements between the field and its last leaf, inclusive
	defined int  // definition level of a non-null value
	element *format.SchemaElement
	width   int // bytes per value; 0 for booleans and strings
	cell    func(value) grid.Cell
	numbers numberKind
	tick    time.Duration // unit of a duration that is stored as an integer; otherwise 0

	elements []format.SchemaElement // the field's element and its descendants
	raw      bool                   // true if cells hold the stored bytes, which need not be text
}

func (f *field) end() int { return f.leaf + f.leaves }

// maxFields is the maximum number of columns. It equals Excel's limit and exceeds the number that a
// schema can have.
const maxFields = 1 << 14

// fieldsOf returns the top-level fields of a Parquet schema. On success there is at least one.
func fieldsOf(schema []format.SchemaElement) (all []field, err error) {
	if len(schema) == 0 || schema[0].NumChildren.V < 1 {
		return nil, grid.ErrDamaged
	}
	if n := schema[0].NumChildren.V; n > maxFields {
		return nil, fmt.Errorf("the file has %d columns; export at most %d", n, maxFields)
	}
	rest, leaf := schema[1:], 0
	for range schema[0].NumChildren.V {
		if len(rest) == 0 {
			return nil, grid.ErrDamaged
		}
		f := field{name: rest[0].Name, leaf: leaf, elements: rest,
			nested: rest[0].NumChildren.V > 0 && !isList(&rest[0])}
		if rest, err = f.walk(rest, 1, 0, 0); err != nil {
			return nil, err
		}
		f.elements = f.elements[:len(f.elements)-len(rest)]
		leaf, all = f.end(), append(all, f)
	}
	return all, nil
}

func isList(e *format.SchemaElement) bool {
	_, list := e.LogicalType.Value.(*format.ListType)
	return list || e.ConvertedType.Valid && e.ConvertedType.V == deprecated.List
}

// walk reads the first element of a Parquet schema and that element's descendants, and records them
// in f. It returns the remaining elements.
func (f *field) walk(
	schema []format.SchemaElement, depth, lists, defined int,
) (rest []format.SchemaElement, err error) {
	if len(schema) == 0 || depth > maxDepth {
		return nil, grid.ErrDamaged
	}
	e, rest := &schema[0], schema[1:]
	switch e.RepetitionType.V {
	case format.Repeated:
		lists, defined = lists+1, defined+1
	case format.Optional:
		defined++
	}
	if e.NumChildren.V <= 0 {
		f.leaves++
		f.depth, f.lists, f.defined, f.element = depth, lists, defined, e
	}
	for range e.NumChildren.V {
		if rest, err = f.walk(rest, depth+1, lists, defined); err != nil {
			return nil, err
		}
	}
	return rest, nil
}

// choose selects the function that converts the field's values to cells. If the field's type is
// unsupported, it returns a description of the type for use in messages.
func (f *field) choose(zone *time.Location, noted string) (unreadable string) {
	e := f.element
	if f.leaves != 1 || f.lists > 1 || f.nested || f.depth > 3 {
		return "records, maps or lists of lists"
	}
	switch e.Type.V {
	case format.Int32, format.Float:
		f.width = 4
	case format.Int64, format.Double:
		f.width = 8
	case format.Int96:
		f.width = 12
	case format.FixedLenByteArray:
		f.width = int(e.TypeLength.V)
	}
	if zone == nil {
		var err error
		if zone, err = timezone.Load(cmp.Or(noted, "UTC")); err != nil {
			return fmt.Sprintf("times in the unknown time zone %.40q; set --zone to read them", noted)
		}
	}
	switch f.cell = cellsOf(e, zone); {
	case f.cell == nil, e.Type.V == format.FixedLenByteArray && f.width < 1:
		return "values that are not numbers, times or text"
	case f.lists > 0 && f.width == 0:
		return "lists whose elements are not ids"
	case f.tick != 0 && e.Type.V == format.Int64:
		f.cell = durations(f.cell, f.tick)
	default:
		f.numbers = numberKindOf(e)
	}
	return ""
}
