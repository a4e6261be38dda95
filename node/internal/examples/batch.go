package examples

import (
	"choir.example/internal/data/history"
	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/scorecard"
)

// ScoredBatch adds what the baselines need to rows that this reader has returned.
func (r *Reader) ScoredBatch(rows []schemas.Row, has [][]int32) (scorecard.Batch, error) {
	b := scorecard.Batch{Rows: rows, Has: has}
	if r.history == nil || !scorecard.IsSeries(r.schema) {
		return b, nil
	}
	b.Naive = make([]history.Naive, len(rows))
	for i, row := range rows {
		var err error
		if b.Naive[i], err = r.naive(row); err != nil {
			return b, &ReadError{err}
		}
	}
	return b, nil
}
