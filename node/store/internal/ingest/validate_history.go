package ingest

import (
	"math"
	"slices"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/node/store/internal/engine"
)

// Data validation compares each new file with a sample of the table's newest rows. These constants
// limit the size of that sample.
//
// The sample is read again for each file. A stored summary could outlive the rows that it
// describes, and would require migrating tables from older versions of choir.
const (
	// historyImports is the number of recent imports to sample. It covers about a month of nightly
	// imports.
	historyImports = 32
	// historyRows is the target sample size. It is large enough to include values that occur once
	// in a thousand rows.
	historyRows = 12_000
	// If the recent imports have fewer than minHistoryRows rows, older imports are sampled too.
	minHistoryRows = 1000
	// recentRows applies when rows arrive one at a time. Each new row is validated together with
	// this many preceding rows.
	recentRows = 8

	// warningLife is how long a table shows a validation warning. It is long enough for someone who
	// checks once a week to see the warning.
	warningLife = 7 * 24 * time.Hour
)

// columnHistory samples the newest imports and returns a summary of each column's values, with
// which validation compares new rows. It also returns the number of rows that it read.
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
	ids := idColumns(schema, sn.State().Shape)
	categories := categoricalColumns(schema, sn.State().Shape)
	for _, r := range slices.Backward(sn.State().Imports) {
		if len(sample[r.ID]) == 0 && len(r.Notes) == 0 && read >= minHistoryRows {
			continue
		}
		for name, past := range all {
			past.StartImport(r.Notes[name])
		}
		for _, b := range sample[r.ID] {
			// Skip a block that cannot be read, so that damage to old rows does not make a new
			// import fail.
			if len(numbers)+len(ids)+len(categories) == 0 || sn.ReadBlock(b, &rows) != nil {
				continue
			}
			rows.DeleteFunc(func(i int) bool { return rows.Meta[i].Hidden != 0 })
			for name, at := range numbers {
				for past, i := all[name], 0; i < rows.Len(); i++ {
					past.Number(rows.Row(i)[at], rows.Meta[i].Arrived)
				}
			}
			for name, at := range ids {
				// A file that has a source has also noted its spelling.
				for past, i := all[name], 0; i < rows.Len() && !r.Sourced; i++ {
					past.Hash(rows.Row(i)[at])
				}
			}
			for name, at := range categories {
				for past, i := all[name], 0; i < rows.Len(); i++ {
					past.Category(rows.Row(i)[at])
				}
			}
			read += rows.Len()
		}
	}
	return all, read
}

// Spellings returns how imports have written the table's hashed ids.
func (im *Importer) Spellings() (found schemas.Spellings) {
	sn := im.table.Pin()
	defer sn.Close()
	for _, r := range sn.State().Imports {
		for name, note := range r.Notes {
			if note.FloatIDs && !slices.Contains(found.Float, name) {
				found.Float = append(found.Float, name)
			}
			if note.CommaIDs && !slices.Contains(found.Comma, name) {
				found.Comma = append(found.Comma, name)
			}
			if note.MixedIDs && !slices.Contains(found.Mixed, name) {
				found.Mixed = append(found.Mixed, name)
			}
		}
	}
	slices.Sort(found.Float)
	slices.Sort(found.Comma)
	slices.Sort(found.Mixed)
	return found
}

// IsCustomer reports whether an import has confirmed a guest word as a customer in a column.
func (im *Importer) IsCustomer(column, id string) bool {
	word := schemas.GuestWordOf(id)
	sn := im.table.Pin()
	defer sn.Close()
	return slices.ContainsFunc(sn.State().Imports,
		func(r *engine.ImportRecord) bool { return r.Notes[column].Customers&word != 0 })
}

// numberColumns maps the names of a schema's numeric columns to their offsets in a row. It omits a
// quantity column and the columns of an event log, whose scale is not validated.
func numberColumns(schema *schemas.Schema, sh *engine.Shape) map[string]int {
	all := map[string]int{}
	if schema.Problem() == schemas.Events {
		return all
	}
	for k := range schema.Columns {
		if c := &schema.Columns[k]; c.Kind == schemas.Numeric && c.Of == "" && !c.Quantity {
			all[c.Name] = sh.Columns[c.Name][0]
		}
	}
	return all
}

// categoricalColumns is like numberColumns for categorical inputs.
func categoricalColumns(schema *schemas.Schema, sh *engine.Shape) map[string]int {
	all := map[string]int{}
	for k := range schema.Columns {
		if c := &schema.Columns[k]; validate.IsCategorical(schema, c) {
			all[c.Name] = sh.Columns[c.Name][0]
		}
	}
	return all
}

// idColumns maps the names of the columns whose stored hashes show the spelling of their ids to
// their offsets in a row. In a smaller range than an owner's, hashes could match by chance.
func idColumns(schema *schemas.Schema, sh *engine.Shape) map[string]int {
	all := map[string]int{}
	for k := range schema.Columns {
		if c := &schema.Columns[k]; schemas.HashesSpelling(schema, c) &&
			(c.Kind == schemas.Key || c.Max >= schemas.OwnerHashes) {
			all[c.Name] = sh.Columns[c.Name][0]
		}
	}
	return all
}

// sampleBlocks chooses a sample of blocks from the newest imports, and returns them by import ID.
// Validation compares new rows with this sample.
//
// A file may be sorted, so the sample is spread over all rows of its import. An import that
// collects batches or feedback keeps growing, so only its newest rows are sampled. The node owner
// may have confirmed that an import's unusual values are correct. If such an import is sampled, its
// last block is always included.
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
	// Sample blocks at regular intervals. Choose the interval so that it limits both the number of
	// rows and the number of blocks in the sample. A limit on rows alone is not enough: if rows are
	// wide, a block holds fewer of them but takes just as long to read.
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

// newestTime returns the latest timestamp in the table's last block, or zero if there is none.
//
// `daily` is true if the table seems to receive data daily rather than monthly. The test is whether
// another timestamp differs from the latest one by at least a day but less than about three weeks.
// The search covers only the last block of the table and of each recent import.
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
	// Count 23 hours as a full day, because a day has only 23 hours when daylight saving time
	// starts.
	const day, weeks = 23 * time.Hour, 20 * 24 * time.Hour
	otherDay := func(t time.Time) bool {
		apart := newest.Sub(t).Abs()
		return apart >= day && apart < weeks
	}
	daily = slices.ContainsFunc(times, otherDay)
	// Look at up to 25 earlier imports, because the data of a single day may arrive as 24 hourly
	// files.
	owner, left := last.ImportID, 25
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
	for _, x := range storedTimes(sn, b) {
		all = append(all, schemas.StoredTime(x))
	}
	return all
}

// storedTimes returns the values of the time column in a block's visible rows.
func storedTimes(sn *engine.Snapshot, b *engine.Block) (all []float64) {
	schema := sn.State().Schema
	if schema == nil {
		return nil
	}
	k := slices.IndexFunc(schema.Columns,
		func(c schemas.Column) bool { return c.Kind == schemas.Time })
	var rows engine.Rows
	// Ignore a block that cannot be read, so that damage to old rows does not make a new import
	// fail.
	if k < 0 || sn.ReadBlock(b, &rows) != nil {
		return nil
	}
	at := sn.State().Shape.Columns[schema.Columns[k].Name][0]
	for i := range rows.Len() {
		if x := rows.Row(i)[at]; rows.Meta[i].Hidden == 0 && !math.IsNaN(x) {
			all = append(all, x)
		}
	}
	return all
}
