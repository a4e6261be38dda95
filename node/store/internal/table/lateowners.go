package table

import (
	"encoding/json"
	"math"
	"slices"

	"choir.example/internal/data/records"
	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/engine"
)

// A row without a customer is a guest's, unless it was stored before the table had its owner
// column. No search can then tell whose it is, until a file repeats it.

// lateOwnersName is the name of the value that holds a table's lateOwners.
const lateOwnersName = "late-owners"

// lateOwners records that owner or session columns were added to a table that had rows.
type lateOwners struct {
	Columns []string `json:"columns"`
	// Imports has the ImportRecord.Order of the earlier imports whose files were not read again.
	Imports []uint64 `json:"imports"`
	// Until is the last arrival time without the columns. Feedback and posts go on in their
	// imports.
	Until int64 `json:"until"`
}

func namesVisitor(c *schemas.Column) bool { return c.Owner || c.Session }

func (tx *Tx) readLateOwners() (late lateOwners, found bool, err error) {
	b, err := tx.Value(lateOwnersName)
	if err != nil || b == nil {
		return late, false, err
	}
	return late, true, json.Unmarshal(b, &late)
}

// noteLateOwners runs before a commit, and records the imports that predate a new owner column.
func (tx *Tx) noteLateOwners() error {
	base := tx.Base()
	if tx.restore || base.Schema == nil {
		return nil
	}
	added := visitorColumnsLacking(tx.Schema(), func(name string) bool {
		_, has := base.Shape.Columns[name]
		return has
	})
	if added == nil || len(base.Imports) == 0 {
		// A new import may take the number of a deleted one.
		return tx.dropLateImports(
			func(order uint64) bool { return tx.gated && order >= base.NextOrder() })
	}
	late, _, _ := tx.readLateOwners() // a damaged value is replaced
	late = lateOwners{Columns: append(late.Columns, added...), Until: tx.Now().Unix()}
	for _, r := range base.Imports {
		late.Imports = append(late.Imports, r.Order)
	}
	return tx.PutJSON(lateOwnersName, late)
}

func visitorColumnsLacking(s *schemas.Schema, has func(name string) bool) (names []string) {
	for i := range s.Columns {
		if c := &s.Columns[i]; namesVisitor(c) && !has(c.Name) {
			names = append(names, c.Name)
		}
	}
	return names
}

// NoteRepeated records that the file of an import was read again, with today's columns.
func (tx *Tx) NoteRepeated(r *engine.ImportRecord) error {
	return tx.dropLateImports(func(order uint64) bool { return order == r.Order })
}

func (tx *Tx) dropLateImports(drop func(order uint64) bool) error {
	late, _, _ := tx.readLateOwners() // damage must not stop a commit, and a search reports it
	if !slices.ContainsFunc(late.Imports, drop) {
		return nil
	}
	late.Imports = slices.DeleteFunc(late.Imports, drop)
	return tx.PutJSON(lateOwnersName, late)
}

// PredatesOwners returns a test for the rows that lack a customer because the table had no column
// for one.
func (pass *RowPass) PredatesOwners() (func(*engine.Block, schemas.Row, *engine.Meta) bool, error) {
	late, found, err := pass.readLateOwners()
	if err == nil && !found {
		late, err = pass.inferLateOwners()
	}
	s := pass.Schema()
	layout := records.NewLayout(s)
	lacks := func(row schemas.Row) bool {
		return slices.ContainsFunc(late.Columns, func(name string) bool {
			k := schemas.ColumnIndex(s, name)
			return k >= 0 && math.IsNaN(row[pass.Shape().Columns[name][0]]) &&
				(s.Columns[k].Owner || !layout.HasCustomer(row))
		})
	}
	orders := map[string]uint64{}
	later := map[uint64]bool{} // by ImportRecord.Order
	for _, r := range pass.Base().Imports {
		orders[r.ID] = r.Order
		later[r.Order] = !slices.Contains(late.Imports, r.Order)
	}
	return func(b *engine.Block, row schemas.Row, m *engine.Meta) bool {
		own := orders[b.ImportID]
		return !later[own] && m.Arrived <= late.Until && lacks(row) &&
			!slices.ContainsFunc(engine.OriginOf(m).Imports(own), func(n uint64) bool { return later[n] })
	}, err
}
