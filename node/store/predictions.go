package store

import (
	"context"

	"choir.example/internal/data/predictionlog"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/table"
)

// LogPredictions adds one model's predictions to the table's log, if its schema has one. asOf holds,
// for each batch, a snapshot from the time of the requests. The store's Revision does not change.
func (s *Store) LogPredictions(
	ctx context.Context, batches []*predictionlog.Batch, asOf []*Snapshot,
) (predictionlog.Counts, error) {
	var bases []*engine.Snapshot
	for _, sn := range asOf {
		bases = append(bases, sn.base)
	}
	return s.table.LogPredictions(ctx, batches, bases)
}

// Predictions returns the table's prediction log.
func (sn *Snapshot) Predictions() predictionlog.Log {
	return predictionlog.Log{Names: sn.base.State().ValueNames, Value: sn.base.Value}
}

// PredictionMatcher returns a matcher that pairs the log's predictions with the snapshot's rows.
func (sn *Snapshot) PredictionMatcher() *predictionlog.Matcher {
	return table.NewMatcher(sn.Schema(), sn.base.Value)
}
