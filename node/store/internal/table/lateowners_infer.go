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
	if _, found, err := pass.readLateOwners(); found || err != nil || !pass.hasLooseFileRows() {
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

// hasLooseFileRows reports whether the table may have rows from an earlier version of choir that
// inferLateOwners would examine.
func (tx *Tx) hasLooseFileRows() bool {
	for _, b := range tx.Blocks() {
		r := tx.Base().Import(b.ImportID)
		for origin := range b.Origins() {
			ofFile := !r.Feedback && !r.Open
			if origin.Source() == records.Loose && (ofFile || b.ShapeID != tx.Shape().ID) {
				return true
			}
		}
	}
	return false
}

// inferLateOwners reconstructs lateOwners, which earlier versions did not record. A block that was
// written without a column predates it. A block takes today's columns when it is rewritten, so the
// table's first files also predate a column if they had another schema and have no value for it.
func (pass *RowPass) inferLateOwners() (late lateOwners, err error) {
	if !pass.hasLooseFileRows() {
		return late, nil
	}
	s := pass.Schema()
	digest := s.Digest()
	filled := map[string]bool{} // the columns that have had a value so far
	for n, r := range pass.Base().Imports {
		blocks := slices.DeleteFunc(pass.Blocks(), func(b *engine.Block) bool { return b.ImportID != r.ID })
		var lacking []string
		var last int64
		err := pass.EachBlock(blocks, func(b *engine.Block, rows *engine.Rows) error {
			for _, name := range visitorColumnsLacking(s, func(name string) bool { return filled[name] }) {
				filled[name] = hasValues(rows, pass.Shape().Columns[name][0])
			}
			stored, err := pass.StoredColumns(b)
			absent := visitorColumnsLacking(s, func(name string) bool { return stored[name] })
			lacking = append(lacking, absent...)
			for i := 0; i < rows.Len() && (absent != nil || !r.Feedback && !r.Open); i++ {
				last = max(last, rows.Meta[i].Arrived)
			}
			return err
		})
		if err != nil {
			return late, err
		}
		if len(blocks) > 0 && !r.Feedback && !r.Open && r.Schema != hex.EncodeToString(digest[:]) {
			lacking = append(lacking,
				visitorColumnsLacking(s, func(name string) bool { return filled[name] })...)
		}
		if lacking == nil {
			continue
		}
		late.Columns = slices.Compact(slices.Sorted(slices.Values(append(lacking, late.Columns...))))
		late.Until = max(late.Until, last)
		for _, earlier := range pass.Base().Imports[len(late.Imports) : n+1] {
			late.Imports = append(late.Imports, earlier.ID)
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
