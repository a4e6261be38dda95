package table

import (
	"encoding/hex"
	"math"
	"slices"

	"choir.example/internal/data/records"
	"choir.example/node/store/internal/engine"
)

// SettleLateOwners saves what inferLateOwners finds in a table from an earlier version of choir. An
// erasure rewrites blocks and removes customers, which would change the evidence.
func (pass *RowPass) SettleLateOwners() error {
	if _, found, err := pass.readLateOwners(); found || err != nil ||
		len(pass.looseImports()) == 0 {
		return err
	}
	late, err := pass.inferLateOwners()
	if err != nil || pass.unread != nil {
		return err
	}
	pass.SetErasure(false)
	if err := pass.PutJSON(lateOwnersName, late); err != nil {
		return err
	}
	return pass.Commit()
}

// looseImports returns the imports that may have rows from an earlier version of choir, which no
// file has repeated. Feedback and posts are always loose, and count only if they have older
// columns.
func (tx *Tx) looseImports() map[string]bool {
	loose := map[string]bool{}
	for _, b := range tx.Blocks() {
		if !isFile(tx.Base().Import(b.ImportID)) && b.ShapeID == tx.Shape().ID {
			continue
		}
		for origin := range b.Origins() {
			if origin.Source() == records.Loose {
				loose[b.ImportID] = true
			}
		}
	}
	return loose
}

func isFile(r *engine.ImportRecord) bool { return !r.Feedback && !r.Open }

// inferLateOwners reconstructs lateOwners, which earlier versions did not record. A block that was
// written without a column predates it. A block takes today's columns when it is rewritten, so the
// table's first files also predate a column if they had another schema and have no value for it.
func (pass *RowPass) inferLateOwners() (late lateOwners, err error) {
	loose := pass.looseImports()
	if len(loose) == 0 {
		return late, nil
	}
	s := pass.Schema()
	digest := s.Digest()
	filled := map[string]bool{} // the columns that have had a value so far
	before := 0                 // number of imports up to the last one that lacks a column
	for n, r := range pass.Base().Imports {
		blocks := slices.DeleteFunc(pass.Blocks(),
			func(b *engine.Block) bool { return b.ImportID != r.ID })
		var lacking []string
		var last int64
		err := pass.EachBlock(blocks, func(b *engine.Block, rows *engine.Rows) error {
			for _, name := range visitorColumnsLacking(s,
				func(name string) bool { return filled[name] }) {
				filled[name] = hasValues(rows, pass.Shape().Columns[name][0])
			}
			stored, err := pass.StoredColumns(b)
			absent := visitorColumnsLacking(s, func(name string) bool { return stored[name] })
			lacking = append(lacking, absent...)
			for i := 0; i < rows.Len() && (absent != nil || isFile(r)); i++ {
				last = max(last, rows.Meta[i].Arrived)
			}
			return err
		})
		if err != nil {
			return late, err
		}
		if len(blocks) > 0 && isFile(r) && r.Schema != hex.EncodeToString(digest[:]) {
			lacking = append(lacking,
				visitorColumnsLacking(s, func(name string) bool { return filled[name] })...)
		}
		if lacking == nil {
			continue
		}
		late.Columns = slices.Compact(slices.Sorted(slices.Values(append(lacking,
			late.Columns...))))
		late.Until = max(late.Until, last)
		before = n + 1
	}
	for _, r := range pass.Base().Imports[:before] {
		if loose[r.ID] || !isFile(r) {
			late.Imports = append(late.Imports, r.Order)
		}
	}
	return late, nil
}

func hasValues(rows *engine.Rows, at int) bool {
	for i := range rows.Len() {
		if !math.IsNaN(rows.Row(i)[at]) {
			return true
		}
	}
	return false
}
