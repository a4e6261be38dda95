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

// feedbackKeys prevents prediction feedback from adding a row whose row key is already in the
// table. The existing row may have come from a file or from another prediction. Its label is
// treated as an outcome that was reported earlier.
type feedbackKeys struct {
	tx   *table.Tx
	keys *schemas.Keys // nil if the table has no key
	// the table's key index; nil until keyOf first sees a row with a key
	index *table.KeyIndex
	// `labels` maps each row key seen so far in the current request to a row with its label.
	labels map[keyindex.Key]schemas.Row
	rows   engine.Rows // the last block read, including corrections

	report *engine.LabelReport // nil if no row can wait
	now    int64               // when the feedback arrived
}

func newFeedbackKeys(tx *table.Tx, now int64) *feedbackKeys {
	if tx.Schema() == nil {
		return &feedbackKeys{}
	}
	return &feedbackKeys{tx: tx, keys: schemas.NewKeys(tx.Schema()),
		labels: map[keyindex.Key]schemas.Row{}, report: engine.NewLabelReport(tx.Schema()), now: now}
}

// keyOf returns the key of a row, if it has one. It opens the index on first use.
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

// others returns the rows of outcome o that should be stored as feedback. It omits a row if the
// table already has its row key, from a file or from another prediction. If `replace` is true, the
// label of that existing row is corrected. `known` holds the rows that are already stored for this
// outcome.
func (f *feedbackKeys) others(
	o Outcome, known []feedbackRow, replace bool, taken *Taken,
) (rows []schemas.Row, err error) {
	if f.keys == nil {
		return o.Rows, nil
	}
	at := labelOf(f.tx.Schema())
	for _, row := range o.Rows {
		// Rows are already stored for this outcome, and the new row will reuse their input values.
		// Compute the row key from those values and the new label.
		if len(known) > 0 {
			label := row
			row = slices.Clone(known[len(known)-1].row)
			at.copy(row, label)
		}
		key, ok, err := f.keyOf(row)
		label, twice := f.labels[key]
		if ok && twice && !at.same(label, row) {
			err = fmt.Errorf("%w but different outcomes", ErrRepeatedKey)
		}
		had := ok && twice && !f.among(known, key)
		if ok && !twice {
			f.labels[key] = row
			had, err = f.elsewhere(key, row, known, replace, taken)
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

// among reports whether any of the given feedback rows has the given row key.
func (f *feedbackKeys) among(known []feedbackRow, key keyindex.Key) bool {
	return slices.ContainsFunc(known, func(a feedbackRow) bool {
		own, ok := table.RowKey(f.keys, a.row)
		return ok && own == key
	})
}

// elsewhere reports whether the table has a row with the given row key. It ignores the rows already
// stored for the current outcome (`known`). If the row that it finds has a different label, it
// returns an error, or corrects the label if `replace` is true. A label that is missing, or was
// reported before its label delay, is always corrected.
func (f *feedbackKeys) elsewhere(
	key keyindex.Key, label schemas.Row, known []feedbackRow, replace bool, taken *Taken,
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
		row, m, at := f.rows.Row(i), &f.rows.Meta[i], labelOf(f.tx.Schema())
		switch own, ok := table.RowKey(f.keys, row); {
		case !ok || own != key:
			continue
		case slices.ContainsFunc(known,
			func(a feedbackRow) bool { return a.key == f.rows.FeedbackKey(i) }):
			return false, nil
		case at.same(row, label) && f.report.Repeat(row, m, f.now):
			return true, f.tx.Rewrite(&f.rows)
		case at.same(row, label):
			if m.Waiting {
				taken.Waiting++
			}
			return true, nil
		case !replace && !f.report.Provisional(row, m):
			return true, fmt.Errorf("%w: a stored row with the same key has a different outcome",
				ErrAnswered)
		}
		taken.Before = append(taken.Before, slices.Clone(row))
		at.copy(row, label)
		f.report.Repeat(row, m, f.now)
		if m.Waiting {
			taken.Waiting++
		}
		taken.After, taken.Corrected = append(taken.After, slices.Clone(row)), taken.Corrected+1
		return true, f.tx.Rewrite(&f.rows)
	}
	return false, nil
}

// first returns the time at which the table first received a row with this row's key. It returns 0
// if the key is new or the row has no key.
func (f *feedbackKeys) first(row schemas.Row) (int64, error) {
	key, ok, err := f.keyOf(row)
	if !ok {
		return 0, err
	}
	e, _, err := f.index.Find(key)
	return e.First, err
}

// note adds the key of a stored row to the key index. It does nothing if the row has no key.
func (f *feedbackKeys) note(row schemas.Row, place uint64, first int64) error {
	key, ok, err := f.keyOf(row)
	if !ok {
		return err
	}
	return f.index.Note(key, place, first)
}

// flush writes pending index entries.
func (f *feedbackKeys) flush() error {
	if f.index == nil {
		return nil
	}
	return f.index.Flush()
}
