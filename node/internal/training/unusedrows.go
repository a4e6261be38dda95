package training

import (
	"choir.example/node/internal/masking"
	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"
)

// selectUnusedRows restricts a masked device's statistics or evaluation to the rows that no such
// sum has used.
func (w *Trainer) selectUnusedRows(t *choirv1.Task, s *ParsedJob) (err error) {
	if !s.Declared.UsesRowsOnce(t.Kind) {
		return nil
	}
	rows, part := masking.RowRange{Table: w.source.Schema().Name, Kind: t.Kind}, store.Train
	if t.Kind == choirv1.RoundKind_ROUND_KIND_EVALUATE {
		part = store.Validation
	}
	if rows.After, err = w.Records.UsedUntil(rows.Table, rows.Kind); err != nil {
		return err
	}
	if rows.Until, err = w.rows.FirstSeenAfter(part, rows.After); err != nil {
		return err
	}
	w.unused = rows
	n, err := w.rows.Count(part)
	if err == nil && n == 0 {
		return masking.ErrRowsUsed
	}
	return err
}

// UnusedRows returns the rows that the current update uses up. It is valid only during Work's
// callback, and is zero unless the round uses each row only once.
func (w *Trainer) UnusedRows() masking.RowRange { return w.unused }
