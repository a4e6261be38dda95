package table

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/present/advice"
	"choir.example/node/store/internal/engine"
)

// ErrNoLabelDelay is returned by Complete for a table whose labels need no confirmation.
var ErrNoLabelDelay = errors.New("the table's schema has no labelDelay")

// Complete declares that the stored labels include every outcome up to the given time. It returns
// the number of rows that become mature.
func (t *Table) Complete(ctx context.Context, until time.Time) (matured int, err error) {
	tx, err := t.Edit(ctx)
	if err != nil {
		return 0, err
	}
	defer tx.Abort()
	report, now := engine.NewLabelReport(tx.Schema()), tx.Now().Unix()
	if report == nil || !report.Delayed() {
		return 0, ErrNoLabelDelay
	}
	report.AsOf = until.Unix()
	err = tx.editMeta(ctx, withWaiting(tx.Blocks()), func(row schemas.Row, m *engine.Meta) bool {
		return report.Mature(row, report.AsOf) && report.Repeat(row, m, now)
	})
	if err == nil && report.HasChanges() {
		tx.LogRows()
		err = tx.Commit()
	}
	if err != nil {
		return 0, fmt.Errorf("confirm the labels of %s: %w", t.Path(), err)
	}
	return report.Matured(), nil
}

// ApplyLongerDelay makes stored rows wait if their labels were reported too early for the
// transaction's new schema. It treats the rows of each imported file as that file's report.
func (tx *Tx) ApplyLongerDelay(ctx context.Context) error {
	maturity := schemas.NewMaturity(tx.Schema())
	for _, r := range tx.Base().Imports {
		blocks, asOf := tx.Base().BlocksOf(r.ID), int64(math.MaxInt64)
		var err error
		if !r.Open && !r.Feedback {
			asOf = math.MinInt64
			err = tx.EachRow(ctx, blocks, func(_ *engine.Block, rows *engine.Rows, i int) error {
				asOf = maturity.Newest(asOf, rows.Row(i), rows.Meta[i].Arrived)
				return nil
			})
		}
		if err != nil {
			return err
		}
		err = tx.editMeta(ctx, blocks, func(row schemas.Row, m *engine.Meta) bool {
			early := !m.Waiting && !maturity.Mature(row, min(asOf, m.Arrived))
			m.Waiting = m.Waiting || early
			return early
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// editMeta calls `edit` for every row of the blocks. It rewrites a block if `edit` returns true for
// any of its rows.
func (tx *Tx) editMeta(ctx context.Context, blocks []*engine.Block, edit Predicate) error {
	changed := false
	return tx.EachRow(ctx, blocks, func(_ *engine.Block, rows *engine.Rows, i int) error {
		if changed = edit(rows.Row(i), &rows.Meta[i]) || changed; !changed || i < rows.Len()-1 {
			return nil
		}
		changed = false
		return tx.Rewrite(rows)
	})
}

func withWaiting(blocks []*engine.Block) []*engine.Block {
	return slices.DeleteFunc(slices.Clone(blocks),
		func(b *engine.Block) bool { return b.Waiting() == 0 })
}

// Waiting counts the rows of a table whose outcome is not known yet. The other counts are parts of
// Rows that time alone will not make mature.
type Waiting struct {
	Rows       int
	Unreported int // past the delay, but the label was last reported before it ended
	Unlabelled int // past the delay, but without a label
	Undated    int // without a time, from which the delay is counted

	// Unix times: when the delay of the first unreported and the first unlabelled row ended, and the
	// time of the newest waiting row.
	firstUnreported, firstUnlabelled, newest int64
	// newlyUnlabelled counts the unlabelled rows whose delay ended within the last such delay.
	newlyUnlabelled int
}

// CountWaiting counts the waiting rows of the blocks. A row is past its delay if that ended by the
// Unix time asOf. Rows of unreadable blocks count only in Waiting.Rows, and make `complete` false.
func CountWaiting(
	schema *schemas.Schema, blocks []*engine.Block, read func(*engine.Block, *engine.Rows) error,
	asOf int64,
) (w Waiting, complete bool) {
	maturity, complete := schemas.NewMaturity(schema), true
	delay := int64(schemas.LabelDelay(schema).Seconds())
	w.firstUnreported, w.firstUnlabelled = math.MaxInt64, math.MaxInt64
	var rows engine.Rows
	for _, b := range withWaiting(blocks) {
		w.Rows += b.Waiting()
		if read(b, &rows) != nil {
			complete = false
			continue
		}
		for i, m := range rows.Meta {
			if !m.Waiting || m.Hidden != 0 {
				continue
			}
			w.newest = maturity.Newest(w.newest, rows.Row(i), m.Arrived)
			switch due := maturity.Due(rows.Row(i)); {
			case due == math.MaxInt64:
				w.Undated++
			case due > asOf:
			case maturity.Labelled(rows.Row(i)):
				w.Unreported, w.firstUnreported = w.Unreported+1, min(w.firstUnreported, due)
			default:
				w.Unlabelled, w.firstUnlabelled = w.Unlabelled+1, min(w.firstUnlabelled, due)
				if due > asOf-delay {
					w.newlyUnlabelled++
				}
			}
		}
	}
	return w, complete
}

// MaturityHint tells the owner of a table how to make waiting rows mature.
func MaturityHint() advice.Text {
	return advice.New("import an export that has these rows together with recent ones, or, if no ",
		"outcome is missing, run ", advice.Choir("data complete --until DATE"))
}
