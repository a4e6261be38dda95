package recorder

import (
	"time"

	"choir.example/internal/data/predictionlog"
	"choir.example/internal/data/schemas"
)

// file describes the file that a model is scoring.
type file struct {
	counts predictionlog.Counts
	bound  predictionlog.Key // see predictionlog.Batch.Bound
	active time.Time         // when the last batch arrived
}

// AddFromFile is Add for a batch of a file. It waits while the queue is long, so that no prediction
// is lost however fast they come.
func (r *Recorder) AddFromFile(s *Served) {
	r.mu.Lock()
	f, long := r.files[s.Model], r.bytes > fileBytes
	f.active = time.Now()
	r.files[s.Model] = f
	r.mu.Unlock()
	if long {
		r.TryFlush()
	}
	if f.bound > 0 {
		s.keepBelow(f.bound)
	}
	if len(s.Entries) > 0 {
		s.fromFile = true
		r.Add(s)
	}
}

// TryFlush is like Flush, but stops waiting for a busy table well before a client would time out.
func (r *Recorder) TryFlush() {
	done := make(chan struct{})
	go func() { // it ends at the latest with the final Flush of Start
		defer close(done)
		r.Flush()
	}()
	select {
	case <-done:
	case <-time.After(10 * time.Second):
	}
}

// keepBelow drops the predictions outside a full log's sample, which are most of a large file's.
func (s *Served) keepBelow(bound predictionlog.Key) {
	keys, entries, rows := schemas.NewKeys(s.Table), s.Entries, s.Rows
	s.Entries, s.Rows = nil, nil
	for i, row := range rows {
		key, ok := entries[i].Key, true
		if !schemas.HasTotals(s.Schema) {
			key, ok = predictionlog.KeyOf(keys, row)
		}
		if !ok || key < bound {
			s.Entries, s.Rows = append(s.Entries, entries[i]), append(s.Rows, row)
		}
	}
}

// IsScoringFile reports whether more batches are about to arrive.
func (r *Recorder) IsScoringFile(model string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return time.Since(r.files[model].active) < 3*time.Second
}

// EndFile says what has become of a model's predictions for files since the last call.
func (r *Recorder) EndFile(model string) predictionlog.Counts {
	r.mu.Lock()
	defer r.mu.Unlock()
	defer delete(r.files, model)
	return r.files[model].counts
}
