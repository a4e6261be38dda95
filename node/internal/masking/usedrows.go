package masking

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"path/filepath"

	"choir.example/internal/encoding/canon"
	choirv1 "choir.example/proto/choir/v1"
)

// A device has no fixed set. Instead, it adds each row to at most one sum of statistics and one sum
// of evaluations, in all attempts, runs and jobs. Subtracting two sums then cancels nothing. For
// each table and kind of sum, the device records when it first stored the newest used row.

// RowRange identifies the rows in a device's statistics or evaluation: those that the table first
// stored in the interval (After, Until], in Unix seconds.
type RowRange struct {
	Table        string
	Kind         choirv1.RoundKind
	After, Until int64
}

// ErrRowsUsed is returned if a device has no rows that it may add to a sum.
var ErrRowsUsed = errors.New("the device has no unused rows for this kind of masked sum")

func (r *Records) rowsPath(table string, kind choirv1.RoundKind) string {
	return filepath.Join(r.dir,
		fmt.Sprintf("rows-%d-%x%s", kind, sha256.Sum256([]byte(table)), usedFile))
}

// UsedUntil returns the end of the last RowRange that the device has used, or 0 if there is none.
func (r *Records) UsedUntil(table string, kind choirv1.RoundKind) (until int64, _ error) {
	body, err := r.load(r.rowsPath(table, kind))
	if err == nil && body != nil {
		in := canon.NewReader(body)
		until = in.Int()
		err = in.Close()
	}
	if err != nil {
		return 0, fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	return until, nil
}

// useRows durably records that rows are used. It fails if another job has used some of them since
// the update was computed.
func (r *Records) useRows(rows RowRange) error {
	r.rowsMu.Lock()
	defer r.rowsMu.Unlock()
	switch until, err := r.UsedUntil(rows.Table, rows.Kind); {
	case err != nil:
		return err
	case until > rows.After || rows.Until <= rows.After:
		return ErrRowsUsed
	}
	var w canon.Writer
	w.Int(rows.Until)
	return r.save(r.rowsPath(rows.Table, rows.Kind), w.Buf)
}
