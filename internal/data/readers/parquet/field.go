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

// field is a column of the table. The file has a chunk for each of its leaves.
type field struct {
	name    string
	leaf    int  // index of its first leaf
	leaves  int  // their number
	nested  bool // whether it is a group, and no list
	depth   int  // elements from the field to its last leaf
	lists   int  // repeated elements on that path
	defined int  // definition level of a value that is present
	element *format.SchemaElement
	width   int // bytes of a value; 0 for booleans and texts
	cell    func(value) grid.Cell
}

func (f *field) end() int { return f.leaf + f.leaves }

// maxFields is Excel's limit too, and more than a schema has.
const maxFields = 1 << 14

// fieldsOf returns the fields below the schema's root, at least one.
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
		f := field{name: rest[0].Name, leaf: leaf,
			nested: rest[0].NumChildren.V > 0 && !isList(&rest[0])}
		if rest, err = f.walk(rest, 1, 0, 0); err != nil {
			return nil, err
		}
		leaf, all = f.end(), append(all, f)
	}
	return all, nil
}

func isList(e *format.SchemaElement) bool {
	_, list := e.LogicalType.Value.(*format.ListType)
	return list || e.ConvertedType.Valid && e.ConvertedType.V == deprecated.List
}

// walk passes over an element and all that is in it.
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

// choose sets how values become cells. If they cannot, it returns what the field holds.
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
			return fmt.Sprintf("times in the unknown zone %.40q; --zone reads them", noted)
		}
	}
	switch f.cell = cellsOf(e, zone); {
	case f.cell == nil, e.Type.V == format.FixedLenByteArray && f.width < 1:
		return "values that are no numbers, times or texts"
	case f.lists > 0 && f.width == 0:
		return "lists of other things than ids"
	}
	return ""
}
