package central

import (
	"cmp"
	"fmt"
	"slices"

	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/internal/data/schemas"
	"choir.example/internal/usererr"
	"choir.example/model/data"
	"choir.example/model/recommend"
)

func (l *loader) shoppers() (*Set, error) {
	schema, rows, _, err := data.Shoppers()
	if err != nil {
		return nil, err
	}
	return l.divideRows(schema, rows, nil)
}

// rows reads the file of rows and the file to test with.
func (l *loader) rows() (*Set, error) {
	schema, err := l.resolve(l.Schema)
	if err != nil {
		return nil, err
	}
	if l.BadRows != "" {
		if l.bad, err = rowsfile.NewBadRows(l.BadRows); err != nil {
			return nil, err
		}
	}
	rows, test, err := l.readBoth(schema)
	if l.bad != nil {
		err = l.bad.Close(err)
	}
	if cure := rowsfile.Hint(err); cure != "" {
		return nil, usererr.WithHint(err, cure)
	}
	if err != nil {
		return nil, err
	}
	if err := l.put(schema, slices.Concat(rows, test)); err != nil {
		return nil, err
	}
	return l.divideRows(schema.WithZone(cmp.Or(l.skipped[0].Zone, schema.Zone())), rows, test)
}

func (l *loader) readBoth(schema *schemas.Schema) (rows, test []schemas.Row, err error) {
	if rows, err = l.read(l.Data, schema); err != nil || l.Test == "" {
		return rows, nil, err
	}
	if test, err = l.read(l.Test, schema); err == nil && len(test) == 0 {
		err = fmt.Errorf("%s: there are no rows to test with", l.Test)
	}
	return rows, test, err
}

// read reads one file of rows with the settings in the flags.
func (l *loader) read(path string, schema *schemas.Schema) (rows []schemas.Row, err error) {
	format, how, err := l.Rows.How(l.Format)
	if err != nil {
		return nil, err
	}
	f, err := how.Open(path, schema)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	how.SetsZone = true // as in a table's first import
	if l.bad != nil {
		how.Bad = l.bad.Of(path)
	}
	skipped, err := format.Read(f, path, schema, how, func(_ int, row schemas.Row) error {
		rows = append(rows, row)
		return nil
	})
	if err != nil {
		return nil, err
	}
	l.skipped = append(l.skipped, skipped)
	return rows, nil
}

// divideRows divides the rows. Without test rows it takes a part of them for the test.
func (l *loader) divideRows(schema *schemas.Schema, rows, test []schemas.Row) (*Set, error) {
	schema, err := schema.WithInputs(l.Inputs)
	if err != nil {
		return nil, err
	}
	train, validation, tested, stats, err := data.SplitFor(schema, rows, test, l.Seed).Sets(schema)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", l.Data, err)
	}
	set := &Set{Train: train, Validation: recommend.Queries{Set: validation},
		Test: recommend.Queries{Set: tested}, Schema: schema, Statistics: stats}
	set.names, set.tables, set.ids = idArchitectures(schema)
	return set, nil
}

// idArchitectures reports whether rows have columns of ids. names are the architectures for rows
// that have only such columns: text for a text, next-item for a
// history, recommend-mlp for a user and an item.
func idArchitectures(schema *schemas.Schema) (names []string, tables []int, found bool) {
	var kinds string
	for i := range schema.Columns {
		c := &schema.Columns[i]
		if c.Name == schema.Label || !c.Feature() {
			continue
		}
		kinds += string(c.Kind) + " "
	}
	tables = schema.Tables()
	switch kinds {
	case "text ":
		names = []string{"text"}
	case "sequence ":
		names = []string{"next-item"}
	case "id id ":
		names = []string{"recommend-mlp"}
	}
	return names, tables, len(tables) > 0
}
