package recorder

import (
	"time"

	"choir.example/internal/data/predictionlog"
)

// file describes the file that a model is scoring.
type file struct {
	counts predictionlog.Counts
	bound  predictionlog.Key // see predictionlog.Batch.Bound
	seen   predictionlog.EqualLines
	active time.Time // when the last batch arrived
}

// AddFromFile is Add for a batch of a file. It waits while the queue is long, so that no prediction
// is lost however fast they come. Calls must not overlap.
func (r *Recorder) AddFromFile(s *Served) {
	r.mu.Lock()
	f := r.files[s.Model]
	long := r.bytes > fileBytes
	f.active = time.Now()
	if f.seen == nil {
		f.seen = predictionlog.EqualLines{}
	}
	r.files[s.Model] = f
	r.mu.Unlock()
	if long {
		r.TryFlush()
	}
	s.SetKeys(f.seen, f.bound) // most of a large file lies outside a full log's sample
	if len(s.Entries) > 0 {
		s.fromFile = true
		r.enqueue(s)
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
