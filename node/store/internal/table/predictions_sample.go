package table

import (
	"maps"
	"slices"

	"choir.example/internal/data/predictionlog"
)

// loggedKeys holds the keys of a model's logged predictions. The edit lock guards it.
type loggedKeys struct {
	model   string
	all     map[predictionlog.Key]struct{}
	largest predictionlog.Key
}

func (tx *Tx) loggedKeys(model string) *loggedKeys {
	if known, ok := tx.table.logged.Load(model); ok {
		return known.(*loggedKeys)
	}
	k := &loggedKeys{model: model, all: map[predictionlog.Key]struct{}{}}
	// A damaged chunk must not stop the log. Readers report it.
	_ = tx.Predictions().Each(predictionlog.ModelPrefix(model),
		func(_ *predictionlog.Header, e *predictionlog.Entry) { k.add(e.Key) })
	tx.table.logged.Store(model, k)
	return k
}

func (k *loggedKeys) add(key predictionlog.Key) {
	k.all[key], k.largest = struct{}{}, max(k.largest, key)
}

// wants reports whether a key is new, and in the sample. A full log keeps the smallest keys. They
// are hashes, so the sample depends on neither the inputs nor the outcome.
func (k *loggedKeys) wants(key predictionlog.Key) bool {
	_, has := k.all[key]
	return !has && (len(k.all) < predictionlog.Capacity || key < k.largest)
}

// thinPredictions reduces a model's log to its capacity. That rewrites the log, so it waits until
// the capacity is exceeded by half.
func (tx *Tx) thinPredictions(k *loggedKeys) error {
	if len(k.all) < predictionlog.Capacity*3/2 {
		return nil
	}
	sorted := slices.AppendSeq(make([]predictionlog.Key, 0, len(k.all)), maps.Keys(k.all))
	slices.Sort(sorted)
	clear(k.all)
	k.largest = 0
	defer tx.table.logged.Store(k.model, k) // filterPredictions empties the cache
	return tx.filterPredictions(predictionlog.ModelPrefix(k.model),
		func(_ *predictionlog.Header, e *predictionlog.Entry) bool {
			keep := e.Key < sorted[predictionlog.Capacity]
			if keep {
				k.add(e.Key)
			}
			return keep
		})
}
