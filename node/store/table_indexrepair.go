package store

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/keyindex"
	"choir.example/node/store/internal/sorter"
)

// Sources of an entry while an index is made anew. They are added to its number, so that of the
// entries of one key a row's comes first.
const (
	fromRow   = 0
	fromIndex = 1 << 31
)

// salvageIndex adds what can be read of an index to a sorter, and removes the index. ok is false if
// the index is whole, and stays.
func (tx *change) salvageIndex(name string, to *sorter.Sorter) (_ keyindex.Loss, ok bool, _ error) {
	names := tx.Base().ValueNames(name)
	if keyindex.IsWhole(indexValues{tx}, name, names) {
		return keyindex.Loss{}, false, nil
	}
	loss, err := keyindex.Salvage(indexValues{tx}, name, names,
		func(e keyindex.Entry) error { return addEntry(to, e, fromIndex) })
	return loss, true, err
}

func addEntry(to *sorter.Sorter, e keyindex.Entry, source uint64) error {
	return to.Add(sorter.Record{e.High, uint64(e.Low)<<32 | source | uint64(to.Len()), e.Place,
		uint64(e.First)})
}

// writeIndex makes an index of the first entry of each key. It returns the number of keys that came
// only from rows.
func (tx *change) writeIndex(name string, entries *sorter.Sorter) (recovered int, err error) {
	index, err := keyindex.Open(indexValues{tx}, name)
	if err != nil {
		return 0, err
	}
	err = index.Add(entries.Len(), func(add func(keyindex.Entry) error) error {
		var last keyindex.Key
		started, onlyRows := false, false
		return entries.Each(func(r *sorter.Record) error {
			key, _ := SplitKey(r[0], r[1])
			source := r[1] & fromIndex
			if started && key == last {
				if onlyRows && source == fromIndex {
					recovered, onlyRows = recovered-1, false
				}
				return nil
			}
			last, started, onlyRows = key, true, source == fromRow
			if onlyRows {
				recovered++
			}
			return add(keyindex.Entry{Key: key, Place: r[2], First: int64(r[3])})
		})
	})
	return recovered, err
}

func (tx *change) RepairTokenIndex(r *Repair) error {
	entries := tx.NewSorter()
	defer entries.Close()
	loss, damaged, err := tx.salvageIndex(tokenIndexName, entries)
	if err != nil || !damaged {
		return err
	}
	r.noteRepaired(DescribeValue(tokenIndexName))
	if loss.Entries > 0 {
		r.Warnings = append(r.Warnings, "a batch of the last seven days may count twice if it is "+
			"sent again, unless its rows have keys")
	}
	_, err = tx.writeIndex(tokenIndexName, entries)
	return err
}

// RepairKeyIndex makes a damaged index of keys anew. Each sound row knows when its key was first seen. If
// the rows do not account for all lost entries, the ranges of those stay in doubt.
func (tx *change) RepairKeyIndex(ctx context.Context, r *Repair) error {
	entries := tx.NewSorter()
	defer entries.Close()
	loss, damaged, err := tx.salvageIndex(keyIndexName, entries)
	if err != nil || !damaged {
		return err
	}
	r.noteRepaired(DescribeValue(keyIndexName))
	var cover keyCoverage
	b, _ := tx.Value(keyCoverageName) // mendValues has removed a damaged one
	covered := json.Unmarshal(b, &cover) == nil && slices.Equal(cover.Columns, KeyColumns(tx.Schema()))
	if tx.Schema().Keyed() {
		keys := schemas.NewKeys(tx.Schema())
		err = tx.EachRow(ctx, tx.Blocks(), func(b *engine.Block, rows *engine.Rows, i int) error {
			key, ok := RowKey(keys, rows.Row(i))
			if !ok {
				return nil
			}
			e := keyindex.Entry{Key: key, Place: b.Place, First: rows.Meta[i].FirstSeen}
			return addEntry(entries, e, fromRow)
		})
	}
	if err != nil {
		return err
	}
	recovered, err := tx.writeIndex(keyIndexName, entries)
	if err != nil || loss.Entries == 0 || covered && recovered >= loss.Entries {
		return err
	}
	return tx.addKeyGaps(loss.Gaps, r)
}

func (tx *change) addKeyGaps(more []keyindex.Gap, r *Repair) error {
	gaps, err := tx.keyGaps()
	if err != nil {
		return err
	}
	share := 0.0
	for _, g := range more {
		share += float64(g.To-g.From) / math.MaxUint64
	}
	r.Warnings = append(r.Warnings, fmt.Sprintf("the index has forgotten keys of rows that are "+
		"gone. So that none gets a second privacy budget, jobs with a window leave out %.3g %% of "+
		"new keys from now on; a new table does not", 100*min(share, 1)))
	b, _ := json.Marshal(append(gaps, more...)) // numbers always encode
	return tx.PutValue(keyGapsName, b)
}
