package ingest

import (
	"context"
	"fmt"
	"slices"

	"choir.example/internal/data/records"
	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/keyindex"
	"choir.example/node/store/internal/table"
)

// feedbackKeys prevents prediction feedback from adding a row that the table already has, with the
// same key, as a line of the same order, or as the same sale. The existing row may have come from a
// file or, if it has a key, from another prediction. Its label is treated as an outcome that was
// reported earlier.
type feedbackKeys struct {
	tx     *table.Tx
	layout *records.Layout
	keys   *schemas.Keys // nil if the table has no key
	// the table's key index; nil until keyOf first sees a row with a key
	index *table.KeyIndex
	// `labels` maps each row key seen so far in the current request to a row with its label.
	labels map[keyindex.Key]schemas.Row
	rows   engine.Rows // the last block read, including corrections

	report *engine.LabelReport // nil if no row can wait
	now    int64               // when the feedback arrived

	// foundSale is true if an outcome without ids agreed with an exported sale. The client could not
	// know of that row, so this is no error.
	foundSale bool
	claimed   bool // whether the request has set any row's engine.Meta.Claim
	sales     exportedSales
}

func newFeedbackKeys(tx *table.Tx, now int64) *feedbackKeys {
	if tx.Schema() == nil {
		return &feedbackKeys{}
	}
	return &feedbackKeys{tx: tx, keys: schemas.NewKeys(tx.Schema()),
		layout: records.NewLayout(tx.Schema()),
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
	o *Outcome, known []feedbackRow, replace bool, taken *Taken,
) (rows []schemas.Row, err error) {
	if f.layout.Kind() < records.Day {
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
		}
		if err == nil && !(ok && twice) {
			line := records.Line{Row: row, Aliases: o.Aliases, Posted: true, Vague: o.guessed}
			had, err = f.elsewhere(o, &line, known, replace, taken)
			o.Aliases = line.Aliases
			f.foundSale = f.foundSale || had && !f.layout.KindOf(row).HasID()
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

// elsewhere reports whether the table has the row of an outcome, apart from the rows that are
// stored for this outcome (`known`). If that row has a different label, it returns an error, or
// corrects the label if `replace` is true. A label that is missing, or was reported before its
// label delay, is always corrected.
func (f *feedbackKeys) elsewhere(
	o *Outcome, outcome *records.Line, known []feedbackRow, replace bool, taken *Taken,
) (bool, error) {
	ref, found, err := f.findRow(o, outcome, known, replace)
	if !found {
		return false, err
	}
	if err := f.tx.Read(ref.place(), &f.rows); err != nil {
		return false, err
	}
	row := f.rows.Row(ref.index())
	m := &f.rows.Meta[ref.index()]
	at := labelOf(f.tx.Schema())
	claims := m.Claim == 0 && !f.layout.KindOf(outcome.Row).HasID()
	if claims {
		m.Claim = o.claim()
		f.claimed = true
	}
	switch {
	case at.same(row, outcome.Row):
		repeated := f.report.Repeat(row, m, f.now)
		if m.Waiting && !repeated {
			taken.Waiting++
		}
		if repeated || claims {
			return true, f.tx.Rewrite(&f.rows)
		}
		return true, nil
	case !replace && !f.report.Provisional(row, m):
		return true, fmt.Errorf("%w: the stored row has a different outcome", ErrAnswered)
	}
	taken.Before = append(taken.Before, slices.Clone(row))
	at.copy(row, outcome.Row)
	f.report.Repeat(row, m, f.now)
	if m.Waiting {
		taken.Waiting++
	}
	taken.After = append(taken.After, slices.Clone(row))
	taken.Corrected++
	return true, f.tx.Rewrite(&f.rows)
}

// findRow locates the stored row that an outcome is for. If there is none, an outcome without a
// customer takes that of its record.
func (f *feedbackKeys) findRow(
	o *Outcome, outcome *records.Line, known []feedbackRow, replace bool,
) (rowRef, bool, error) {
	if f.layout.KindOf(outcome.Row) == records.Day {
		if len(known) > 0 {
			return 0, false, nil
		}
		return f.findSale(o, outcome, replace)
	}
	// Rows that wait for their outcome go first, so that equal lines of an order each get one.
	var lines [2][]records.Line
	var refs [2][]rowRef
	isOwn := false
	err := f.tx.View().EachLine(f.layout, []schemas.Row{outcome.Row},
		func(record records.Record, block *engine.Rows, i int) error {
			m := &block.Meta[i]
			stored := records.Line{Row: slices.Clone(block.Row(i)), Aliases: m.Aliases}
			signs := f.layout.Differences(&stored, outcome)
			feedback := block.FeedbackKey(i)
			switch {
			case slices.ContainsFunc(known, func(a feedbackRow) bool { return a.key == feedback }):
				isOwn = true
				return nil
			case signs.Customer && record.Kind == records.Order,
				signs.Contradict() && engine.OriginOf(m).Source() > records.DefaultSource:
				return nil // another till's sale
			case f.layout.LacksCustomer(outcome.Row):
				f.layout.TakeCustomer(outcome, stored)
			}
			if record.Kind == records.Order && feedback != (engine.FeedbackKey{}) {
				return nil // the outcome for another line
			}
			rank := 1
			if f.report.Provisional(stored.Row, m) {
				rank = 0
			}
			lines[rank] = append(lines[rank], stored)
			refs[rank] = append(refs[rank], refOf(block.Place(), i))
			return nil
		})
	if err != nil || isOwn {
		return 0, false, err
	}
	// The same sale is looked for among all lines before any similar one is taken.
	for _, kind := range []records.Kind{records.None, f.layout.KindOf(outcome.Row)} {
		for rank := range lines {
			i := f.layout.Pair(kind, lines[rank], []records.Line{*outcome})[0]
			if i != records.Unpaired {
				return refs[rank][i], true, nil
			}
		}
	}
	return 0, false, nil
}

// first returns the time at which the table first received a row with this row's key. It returns 0
// if the key is new or the row has no key.
func (f *feedbackKeys) first(row schemas.Row) (int64, error) {
	key, ok, err := f.keyOf(row)
	if !ok {
		return 0, err
	}
	return f.index.FirstSeen(key)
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
