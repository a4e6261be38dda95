package table

import (
	"errors"
	"fmt"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/engine"
)

// ErrUnstableSplit means that an import's rows were assigned to splits based on the file's digest,
// so adding one row could change the split of every other row.
var ErrUnstableSplit = errors.New("private jobs cannot use these rows, because each row's split " +
	"depends on all other rows; either delete the import and import each split from its own file " +
	"with --part, or add a key to the schema")

// ErrRemovesRows means that a file may have removed rows by lacking them, so one row's presence
// depends on other rows.
var ErrRemovesRows = errors.New("private jobs cannot use a table that was imported with --exports " +
	"complete or --replace, because one row of a file then decides whether others are removed; delete " +
	"all imports, and import the files with --exports orders or --exports rows")

// CheckStableSplit returns an error if adding one row to an imported file could move other rows to
// a different split, or remove them. A private job cannot use such rows.
func CheckStableSplit(st *engine.State) error {
	if st.ValueID(removesName) != 0 && len(st.Imports) > 0 {
		return ErrRemovesRows
	}
	if r := st.FindImport(hasUnstableSplit); r != nil {
		return fmt.Errorf("import %s: %w", r.File, ErrUnstableSplit)
	}
	return nil
}

func hasUnstableSplit(r *engine.ImportRecord) bool {
	return r.UnstableSplit || r.Shares.Train > 0 && r.Shares.Held > 0 && !r.ByKey && r.Salt == ""
}

// HasInherited reports whether rows of the table may depend on other rows of their group.
func HasInherited(st *engine.State) bool {
	return st.Schema != nil && schemas.CouplesGroups(st.Schema) ||
		st.FindImport(func(r *engine.ImportRecord) bool { return r.Inherited }) != nil
}

// SplitsGroupsByPeriod reports whether a row's split may depend on the date of another row.
func SplitsGroupsByPeriod(st *engine.State) bool {
	return schemas.SplitsGroupsByPeriod(st.Schema) ||
		st.FindImport(func(r *engine.ImportRecord) bool { return r.GroupsByPeriod }) != nil
}

// TrainsPrivately reports whether a differentially private job trains on a block. This is the case
// if the block's import assigns any rows to the training split. The job still skips any test rows
// in the block.
func TrainsPrivately(st *engine.State, b *engine.Block) bool {
	return st.Import(b.ImportID).Shares.Train > 0
}

// PrivateRows returns the rows that a private job trains on, converted to the given schema.
func (t *Table) PrivateRows(schema *schemas.Schema) ([]schemas.Row, error) {
	sn := t.Pin()
	defer sn.Close()
	terms, err := t.terms(sn, schema)
	if err != nil {
		return nil, err
	}
	if err := CheckStableSplit(sn.State()); err != nil {
		return nil, err
	}
	delay := engine.NewLabelReport(sn.State().Schema)
	rows, err := copyRows(sn, func(b *engine.Block) bool { return TrainsPrivately(sn.State(), b) },
		func(row schemas.Row, m *engine.Meta) bool {
			return m.Part != engine.Held && !delay.Provisional(row, m)
		})
	if terms != nil {
		var invalid []int
		convert(rows, terms, schema, func(i int) { invalid = append(invalid, i) })
		for _, i := range invalid {
			rows[i] = nil
		}
		rows = slices.DeleteFunc(rows, func(row schemas.Row) bool { return row == nil })
	}
	schema.Gather(rows)
	return rows, err
}
