package table

import (
	"context"
	"encoding/json"
	"math"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/keyindex"
	"choir.example/node/store/internal/sorter"
)

// A damaged index is rebuilt by sorting entries from two sources: the stored rows, and the readable
// pages of the old index. One of these constants is added to each entry's sequence number to record
// its source. Among entries with the same key, an entry from a stored row therefore sorts first.
const (
	fromRow   = 0
	fromIndex = 1 << 31
)

// salvageIndex copies the readable entries of a damaged index to the given sorter, and then removes
// the index. If the index is intact, salvageIndex changes nothing and returns false.
func (tx *Tx) salvageIndex(name string, to *sorter.Sorter) (_ keyindex.Loss, ok bool, _ error) {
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

// writeIndex builds the named index from sorted entries. If a key has several entries, it uses the
// first. It returns the number of keys that were found in stored rows but not in the readable pages
// of the old index.
func (tx *Tx) writeIndex(name string, entries *sorter.Sorter) (recovered int, err error) {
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

// IndexRepair is the result of the repair of a damaged index.
type IndexRepair struct {
	Name  string // internal name of the index; DescribeValue makes it readable
	Lossy bool   // some entries are lost permanently
	// Share is the fraction of all possible row keys whose index entries may have been lost. It is
	// set only for the index of row keys.
	Share float64
}

// RepairTokenIndex rewrites a damaged index of idempotency tokens. It returns nil if the index is
// intact.
func (tx *Tx) RepairTokenIndex() (*IndexRepair, error) {
	entries := tx.NewSorter()
	defer entries.Close()
	loss, damaged, err := tx.salvageIndex(tokenIndexName, entries)
	if err != nil || !damaged {
		return nil, err
	}
	_, err = tx.writeIndex(tokenIndexName, entries)
	return &IndexRepair{Name: tokenIndexName, Lossy: loss.Entries > 0}, err
}

// RepairKeyIndex rebuilds the index of row keys if it is damaged. It returns nil if the index is
// intact.
//
// It uses the index's intact pages and the stored rows. The entry of a stored row can be recreated,
// because the row records when its key was first seen. The entry of a removed row cannot. If
// entries may still be missing, RepairKeyIndex records the affected key ranges (see keyGapsName).
func (tx *Tx) RepairKeyIndex(ctx context.Context) (*IndexRepair, error) {
	entries := tx.NewSorter()
	defer entries.Close()
	loss, damaged, err := tx.salvageIndex(keyIndexName, entries)
	if err != nil || !damaged {
		return nil, err
	}
	var cover keyCoverage
	b, _ := tx.Value(keyCoverageName) // RepairValue has already handled any damage to this value
	covered := json.Unmarshal(b, &cover) == nil &&
		slices.Equal(cover.Columns, KeyColumns(tx.Schema()))
	if tx.Schema().Keyed() {
		keys := schemas.NewKeys(tx.Schema())
		err = tx.EachRow(ctx, tx.Blocks(), func(b *engine.Block, rows *engine.Rows, i int) error {
			key, ok := RowKey(keys, rows.Row(i))
			if !ok {
				return nil
			}
			m := &rows.Meta[i]
			key = IndexKey(key, engine.OriginOf(m).Source())
			e := keyindex.Entry{Key: key, Place: b.Place, First: m.FirstSeen}
			return addEntry(entries, e, fromRow)
		})
	}
	if err != nil {
		return nil, err
	}
	recovered, err := tx.writeIndex(keyIndexName, entries)
	if err != nil || loss.Entries == 0 || covered && recovered >= loss.Entries {
		return &IndexRepair{Name: keyIndexName}, err
	}
	share := 0.0
	for _, g := range loss.Gaps {
		share += float64(g.To-g.From) / math.MaxUint64
	}
	return &IndexRepair{keyIndexName, true, min(share, 1)}, tx.addKeyGaps(loss.Gaps)
}

func (tx *Tx) addKeyGaps(more []keyindex.Gap) error {
	gaps, err := tx.keyGaps()
	if err != nil {
		return err
	}
	return tx.PutJSON(keyGapsName, append(gaps, more...))
}
