package ingest

import (
	"math"
	"slices"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/node/store/internal/engine"
)

// A file is compared with a sample of the table's newest rows, which is read again for each file.
// The table therefore stores no summary that could outlive a row, and tables from older versions
// need no migration.
const (
	historyImports = 32     // about a month of nightly imports
	historyRows    = 12_000 // enough to observe values that occur once in a thousand rows
	minHistoryRows = 1000   // older imports are sampled too, until this many rows are reached
	recentRows     = 8      // a single row is validated together with this many previous rows

	// warningLife is how long a table shows a validation warning. A weekly check will still see it.
	warningLife = 7 * 24 * time.Hour
)

// columnHistory returns the history of each column, built from the newest imports, and the number
// of rows that it read.
func columnHistory(sn *engine.Snapshot) (all map[string]*validate.History, read int) {
	schema, all := sn.State().Schema, map[string]*validate.History{}
	if schema == nil {
		return all, 0
	}
	for k := range schema.Columns {
		c := &schema.Columns[k]
		all[c.Name] = &validate.History{}
		if schema.Grow && c.Kind == schemas.Numeric {
			all[c.Name].Bound = max(math.Abs(c.Min), math.Abs(c.Max))
		}
	}
	var rows engine.Rows
	sample, numbers := sampleBlocks(sn.State()), numberColumns(schema, sn.State().Shape)
	for _, r := range slices.Backward(sn.State().Imports) {
		if len(sample[r.ID]) == 0 && len(r.Notes) == 0 && read >= minHistoryRows {
			continue
		}
		for name, past := range all {
			past.StartImport(r.Notes[name])
		}
		for _, b := range sample[r.ID] {
			// A damaged block must not fail an import.
			if len(numbers) == 0 || sn.ReadBlock(b, &rows) != nil {
				continue
			}
			rows.DeleteFunc(func(i int) bool { return rows.Meta[i].Hidden != 0 })
			for name, at := range numbers {
				for past, i := all[name], 0; i < rows.Len(); i++ {
					past.Number(rows.Row(i)[at], rows.Meta[i].Arrived)
				}
			}
			read += rows.Len()
		}
	}
	return all, read
}

// numberColumns maps the names of a schema's numeric columns to their offsets in a row.
func numberColumns(schema *schemas.Schema, sh *engine.Shape) map[string]int {
	all := map[string]int{}
	for k := range schema.Columns {
		if c := &schema.Columns[k]; c.Kind == schemas.Numeric && c.Of == "" {
			all[c.Name] = sh.Columns[c.Name][0]
		}
	}
	return all
}

// sampleBlocks samples blocks from the newest imports and returns them by import ID. The sample is
// spread over all rows of an import, because a file may be sorted. For batch and feedback imports,
// which keep growing, only the newest rows are used. The last file that the node owner confirmed is
// always included.
func sampleBlocks(st *engine.State) map[string][]*engine.Block {
	of := map[string][]*engine.Block{}
	for _, b := range st.Blocks {
		if b.Visible() > 0 {
			of[b.ImportID] = append(of[b.ImportID], b)
		}
	}
	var newest []*engine.ImportRecord
	rows, blocks := 0, 0
	for i, r := range slices.Backward(st.Imports) {
		if !r.Open && len(st.Imports)-i > historyImports && rows >= minHistoryRows {
			continue
		}
		if r.Open || r.Feedback {
			of[r.ID] = of[r.ID][max(0, len(of[r.ID])-historyRows/1024):]
		}
		for _, b := range of[r.ID] {
			rows, blocks = rows+b.Visible(), blocks+1
		}
		newest = append(newest, r)
	}
	// Also limit the number of blocks: blocks of wide rows hold fewer rows but cost as much to
	// read.
	every := max(1, rows/historyRows, blocks/(2*historyImports))
	sample, n := map[string][]*engine.Block{}, 0
	for _, r := range newest {
		for i, b := range of[r.ID] {
			if n%every == 0 || i == len(of[r.ID])-1 && isConfirmed(r) {
				sample[r.ID] = append(sample[r.ID], b)
			}
			n++
		}
	}
	return sample
}

func isConfirmed(r *engine.ImportRecord) bool {
	for _, note := range r.Notes {
		if note.Confirmed || note.Since > 0 {
			return true
		}
	}
	return false
}

// newestTime returns the latest timestamp in the table's last block, or zero if there is none. The
// second result (daily) is true if the table also has a timestamp on a different day, within a few
// weeks of the latest. Only the last block of the table and of each recent import is searched for
// one.
func newestTime(sn *engine.Snapshot) (newest time.Time, daily bool) {
	blocks := sn.State().InOrder()
	if len(blocks) == 0 {
		return newest, false
	}
	last := blocks[len(blocks)-1]
	times := blockTimes(sn, last)
	if len(times) == 0 {
		return newest, false
	}
	newest = slices.MaxFunc(times, time.Time.Compare)
	// a day has 23 hours when daylight saving time starts
	const day, weeks = 23 * time.Hour, 20 * 24 * time.Hour
	otherDay := func(t time.Time) bool {
		apart := newest.Sub(t).Abs()
		return apart >= day && apart < weeks
	}
	daily = slices.ContainsFunc(times, otherDay)
	owner, left := last.ImportID, 25 // one day may arrive as 24 hourly files
	for _, b := range slices.Backward(blocks) {
		if daily || left == 0 {
			break
		}
		if b.ImportID != owner {
			daily = slices.ContainsFunc(blockTimes(sn, b), otherDay)
			owner, left = b.ImportID, left-1
		}
	}
	return newest, daily
}

// blockTimes returns the timestamps of a block's visible rows.
func blockTimes(sn *engine.Snapshot, b *engine.Block) (all []time.Time) {
	schema := sn.State().Schema
	if schema == nil {
		return nil
	}
	k := slices.IndexFunc(schema.Columns,
		func(c schemas.Column) bool { return c.Kind == schemas.Time })
	var rows engine.Rows
	if k < 0 || sn.ReadBlock(b, &rows) != nil { // a damaged block must not fail an import
		return nil
	}
	at := sn.State().Shape.Columns[schema.Columns[k].Name][0]
	for i := range rows.Len() {
		if x := rows.Row(i)[at]; rows.Meta[i].Hidden == 0 && !math.IsNaN(x) {
			all = append(all, schemas.StoredTime(x))
		}
	}
	return all
}
