// Package recorder writes served predictions to their table's prediction log. A request only queues
// them, so it neither waits for the disk nor fails with it.
package recorder

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"choir.example/internal/data/predictionlog"
	"choir.example/model"
	"choir.example/node/store"
)

const (
	// writeDelay is how long predictions wait for others, with which they share a transaction.
	writeDelay = 700 * time.Millisecond
	// At writeBytes the queue is written at once. Beyond maxBytes new predictions are lost, which
	// takes heavy traffic while a long import holds the table's lock.
	writeBytes, maxBytes = 2 << 20, 12 << 20
	fileBytes            = 3 << 20 // see AddFromFile
)

// Served holds the predictions of one request, or of several that saw the same rows.
type Served struct {
	predictionlog.Batch
	By *model.Model
	To *store.Store

	asOf     *store.Snapshot
	fromFile bool
}

// Recorder queues and writes predictions. It is safe for concurrent use.
type Recorder struct {
	header       func(*model.Model) predictionlog.Header
	log          *slog.Logger
	waiting, due chan struct{} // signalled when the queue has anything, and writeBytes

	writing sync.Mutex // keeps the writes in order, and guards failing
	failing bool

	mu     sync.Mutex // guards the fields below
	queue  []*Served
	bytes  int
	counts map[string]predictionlog.Counts // by model
	files  map[string]file                 // by model
}

// New returns a Recorder. `header` returns a release's current baseline; its calls do not overlap.
func New(header func(*model.Model) predictionlog.Header, log *slog.Logger) *Recorder {
	return &Recorder{header: header, log: log, waiting: make(chan struct{}, 1),
		due: make(chan struct{}, 1), counts: map[string]predictionlog.Counts{},
		files: map[string]file{}}
}

// Start writes the queue in the background. `stop` writes what remains.
func (r *Recorder) Start() (stop func()) {
	done := make(chan struct{})
	var wg sync.WaitGroup
	wg.Go(func() {
		defer r.Flush()
		for {
			select {
			case <-r.waiting:
			case <-done:
				return
			}
			select {
			case <-time.After(writeDelay):
			case <-r.due:
			case <-done:
			}
			r.Flush()
		}
	})
	return func() {
		close(done)
		wg.Wait()
	}
}

// Add queues at least one prediction, and takes ownership of s.
func (r *Recorder) Add(s *Served) {
	s.SetKeys(predictionlog.EqualLines{}, 0)
	r.enqueue(s)
}

func (r *Recorder) enqueue(s *Served) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.bytes > maxBytes {
		r.count(s, predictionlog.Counts{Lost: len(s.Entries)})
		return
	}
	if i := slices.IndexFunc(r.queue, s.continues); i >= 0 {
		last := r.queue[i]
		last.Entries, last.Rows = append(last.Entries, s.Entries...), append(last.Rows, s.Rows...)
	} else {
		s.asOf, r.queue = s.To.Snapshot(), append(r.queue, s)
		signal(r.waiting)
	}
	const entryBytes = 256
	e := &s.Entries[0]
	r.bytes += len(s.Entries) * (entryBytes + 8*(len(s.Rows[0])+len(e.Inputs)+2*len(e.Shared)))
	if r.bytes > writeBytes {
		signal(r.due)
	}
}

func (s *Served) continues(o *Served) bool {
	return s.By == o.By && s.To == o.To && s.Table == o.Table && s.fromFile == o.fromFile &&
		s.To.Revision() == o.asOf.Revision()
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Flush writes the queued predictions.
func (r *Recorder) Flush() {
	r.writing.Lock()
	defer r.writing.Unlock()
	r.mu.Lock()
	queue := r.queue
	r.queue, r.bytes = nil, 0
	r.mu.Unlock()
	for len(queue) > 0 {
		var some, others []*Served
		for _, s := range queue {
			if first := queue[0]; s.To == first.To && s.Model == first.Model && s.fromFile == first.fromFile {
				some = append(some, s)
			} else {
				others = append(others, s)
			}
		}
		r.write(some)
		queue = others
	}
}

// write stores predictions of one model in one transaction.
func (r *Recorder) write(all []*Served) {
	var batches []*predictionlog.Batch
	var asOf []*store.Snapshot
	entries := 0
	for _, s := range all {
		defer s.asOf.Close()
		s.Header, entries = r.header(s.By), entries+len(s.Entries)
		batches, asOf = append(batches, &s.Batch), append(asOf, s.asOf)
	}
	counts, err := all[0].To.LogPredictions(context.Background(), batches, asOf)
	if err != nil {
		counts = predictionlog.Counts{Lost: entries}
		if !r.failing {
			r.log.Warn("cannot write the prediction log", "model", all[0].Model, "error", err)
		}
	}
	r.failing = err != nil
	r.mu.Lock()
	defer r.mu.Unlock()
	r.count(all[0], counts)
}

func (r *Recorder) count(s *Served, c predictionlog.Counts) {
	r.counts[s.Model] = r.counts[s.Model].Plus(c)
	if s.fromFile {
		f := r.files[s.Model]
		f.counts = f.counts.Plus(c)
		f.bound = s.Bound
		r.files[s.Model] = f
	}
}

// Counts says what has become of a model's predictions since the node started.
func (r *Recorder) Counts(name string) predictionlog.Counts {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.counts[name]
}
