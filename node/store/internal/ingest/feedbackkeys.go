package ingest

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/keyindex"
	"choir.example/node/store/internal/table"
)

// feedbackKeys keeps feedback from adding a row whose key the table has. That row came from an
// export, or from another prediction, and its label counts as the earlier outcome.
type feedbackKeys struct {
	tx     *table.Tx
	keys   *schemas.Keys            // nil if the table has none
	index  *table.KeyIndex          // nil until a row has a key
	labels map[keyindex.Key]float64 // of the keys of this request
	rows   engine.Rows              // the block that was read last, with its corrections
}

func newFeedbackKeys(tx *table.Tx) *feedbackKeys {
	if tx.Schema() == nil {
		return &feedbackKeys{}
	}
	return &feedbackKeys{tx: tx, keys: schemas.NewKeys(tx.Schema()),
		labels: map[keyindex.Key]float64{}}
}

// keyOf returns the key of a row, if it has one, and opens the index for it.
func (f *feedbackKeys) keyOf(row schemas.Row) (key keyindex.Key, ok bool, err error) {
	if f.keys == nil {
		return key, false, nil
	}
	if key, ok = table.RowKey(f.keys, row); ok && f.index == nil {
		f.index, err = f.tx.OpenKeyIndex(context.Background())
	}
	return key, ok && err == nil, err
}

func (f *feedbackKeys) close() {
	if f.index != nil {
		f.index.Close()
	}
}

// others returns those rows of an outcome whose keys no other row has. known are the outcome's
// stored rows. With replace, it corrects the labels of the other rows.
func (f *feedbackKeys) others(
	o Outcome, known []feedbackRow, replace bool, taken *Taken,
) (rows []schemas.Row, err error) {
	if f.keys == nil {
		return o.Rows, nil
	}
	at := f.tx.Schema().LabelPlace()
	for _, row := range o.Rows {
		if len(known) > 0 { // it will get their inputs
			label := row[at]
			row = slices.Clone(known[len(known)-1].row)
			row[at] = label
		}
		key, ok, err := f.keyOf(row)
		label, twice := f.labels[key]
		if ok && twice && label != row[at] {
			err = fmt.Errorf("%w, and other outcomes", ErrRepeatedKey)
		}
		had := ok && twice && !f.among(known, key)
		if ok && !twice {
			f.labels[key] = row[at]
			had, err = f.elsewhere(key, row[at], known, replace, taken)
		}
		if err != nil {
			return nil, err
		}
		if !had {
			rows = append(rows, row)
		}
	}
	return rows, nil
}

// among reports whether one of some rows has a key.
func (f *feedbackKeys) among(known []feedbackRow, key keyindex.Key) bool {
	return slices.ContainsFunc(known, func(a feedbackRow) bool {
		own, ok := table.RowKey(f.keys, a.row)
		return ok && own == key
	})
}

// elsewhere reports whether a row other than the known ones has a key.
func (f *feedbackKeys) elsewhere(
	key keyindex.Key, label float64, known []feedbackRow, replace bool, taken *Taken,
) (bool, error) {
	e, found, err := f.index.Find(key)
	if !found {
		return false, err
	}
	if err := f.tx.Read(e.Place, &f.rows); errors.Is(err, engine.ErrNoBlock) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	for i := range f.rows.Len() {
		row, at := f.rows.Row(i), f.tx.Schema().LabelPlace()
		switch own, ok := table.RowKey(f.keys, row); {
		case !ok || own != key:
			continue
		case slices.ContainsFunc(known,
			func(a feedbackRow) bool { return a.key == f.rows.FeedbackKey(i) }):
			return false, nil
		case row[at] == label:
			return true, nil
		case !replace:
			return true, fmt.Errorf("%w: a row with its key has another one", ErrAnswered)
		}
		taken.Before = append(taken.Before, slices.Clone(row))
		row[at] = label
		taken.After, taken.Corrected = append(taken.After, slices.Clone(row)), taken.Corrected+1
		return true, f.tx.Rewrite(&f.rows)
	}
	return false, nil
}

// first returns when the key of a row was first seen; 0 if it is new, or the row has none.
func (f *feedbackKeys) first(row schemas.Row) (int64, error) {
	key, ok, err := f.keyOf(row)
	if !ok {
		return 0, err
	}
	e, _, err := f.index.Find(key)
	return e.First, err
}

// note adds a stored row to the index, if it has a key.
func (f *feedbackKeys) note(row schemas.Row, place uint64, first int64) error {
	key, ok, err := f.keyOf(row)
	if !ok {
		return err
	}
	return f.index.Note(key, place, first)
}

// flush completes the index.
func (f *feedbackKeys) flush() error {
	if f.index == nil {
		return nil
	}
	return f.index.Flush()
}
