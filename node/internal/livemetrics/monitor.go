// Package livemetrics computes daily metrics for the models that a node serves. It scores the
// logged predictions against their outcomes (log*.go). Without those, and to compare local models, it
// scores the rows that arrived after the model did, which cannot have trained or selected it.
// The package also checks new rows and
// prediction requests for drift from the release's training data.
//
//	w := livemetrics.Open(dir, box, deps)
//	go w.Run(ctx)
//	w.Flush(release) // before a model replaces the one in use
//
// The package saves only sums and fractions, never values from the data.
package livemetrics

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/platform/lowpriority"
	"choir.example/internal/sealedfile"
	"choir.example/model"
	"choir.example/node/internal/acceptance"
	"choir.example/node/internal/examples"
	"choir.example/node/internal/inference"
	"choir.example/node/internal/recorder"
	"choir.example/node/store"
	"choir.example/privacy/seal"
)

const (
	file         = "live"
	pollInterval = 5 * time.Second // how often to look for new rows
	// requestPollInterval is how often prediction requests are checked for drift. It is longer than
	// pollInterval because sampling briefly blocks the server's requests.
	requestPollInterval = 30 * time.Second
	day                 = 24 * time.Hour
	retentionDays       = 90
	// flushTimeout limits how long Flush spends evaluating new rows, and so how long it can delay
	// the replacement of a model.
	flushTimeout = 10 * time.Second
)

// Deps holds the dependencies of a Monitor.
type Deps struct {
	Server    *inference.Server // if nil, the Monitor only reports saved results
	Evaluator *acceptance.Evaluator
	Recorder  *recorder.Recorder
	Encode    func(*schemas.Schema, []schemas.Row) (int, error) // see inference.Deps
	Now       func() time.Time
	Log       *slog.Logger
}

// Monitor computes live metrics and drift for the models in use. It is safe for concurrent use.
type Monitor struct {
	Deps
	file      sealedfile.File
	interrupt atomic.Pointer[context.CancelFunc] // cancels the most recent Refresh
	headers   map[string]cachedHeader            // by model; only for LogHeader
	running   atomic.Bool
	hurried   chan chan struct{} // see Hurry

	// The `measuring` lock is held while rows are read and evaluated. It also guards `states`. Code
	// that needs both of the Monitor's locks must acquire `measuring` before `mu`.
	measuring sync.Mutex
	states    map[string]*modelState

	mu       sync.Mutex // guards the fields below
	byModel  map[string]history
	canaries map[string]canaryBaskets
	unsaved  bool
}

// modelState holds the monitor's state for one model: the version of the table on which the model
// was last evaluated, and the caches used to evaluate it.
type modelState struct {
	layout    examples.OrderCache
	rows      acceptance.TableVersion
	day       time.Time
	notBefore time.Time // earliest time at which new rows trigger an evaluation

	log              logProgress
	prior            prior
	arrivals         blockArrivals
	reference        reference
	requestsCompared time.Time // when prediction requests were last checked for drift
}

// Open returns a Monitor and loads the saved results from dir.
func Open(dir string, box *seal.Box, deps Deps) *Monitor {
	w := &Monitor{Deps: deps, file: sealedfile.In(dir, file, box), states: map[string]*modelState{},
		byModel: map[string]history{}, canaries: map[string]canaryBaskets{},
		headers: map[string]cachedHeader{}, hurried: make(chan chan struct{})}
	if err := w.file.ReadJSON(&w.byModel); err != nil {
		w.Log.Warn("cannot read the saved live metrics; earlier days are lost",
			"file", w.file.Path, "error", err)
		w.byModel = map[string]history{}
		if errors.Is(err, seal.ErrSealed) && os.Remove(w.file.Path) == nil {
			sealedfile.RecordRepair(dir, file, "removed; the node records live metrics again starting today")
		}
	}
	return w
}

// Run evaluates new rows until ctx is cancelled. It is busy for at most about 1 % of the time, and
// also runs outside the node's training hours.
func (w *Monitor) Run(ctx context.Context) {
	w.running.Store(true)
	for ctx.Err() == nil {
		w.Refresh(ctx)
		select {
		case <-ctx.Done():
		case <-time.After(pollInterval):
		case done := <-w.hurried:
			w.Recorder.Flush()
			w.measuring.Lock()
			for _, l := range w.states {
				l.notBefore, l.log.notBefore = time.Time{}, time.Time{}
			}
			w.measuring.Unlock()
			w.Refresh(ctx)
			close(done)
		}
	}
	w.running.Store(false)
	w.measuring.Lock()
	defer w.measuring.Unlock()
	// The node is shutting down. Finalise today's scores so that they are saved, and the node's
	// status can show them while the node is stopped.
	for name := range w.states {
		w.updateHistory(name, (*history).closeOpen)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.unsaved {
		w.save()
	}
}

// Hurry makes Run evaluate the changes now, and waits for that for up to flushTimeout.
func (w *Monitor) Hurry(ctx context.Context) {
	if !w.running.Load() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, flushTimeout)
	defer cancel()
	done := make(chan struct{})
	select {
	case w.hurried <- done:
	case <-ctx.Done():
	}
	select {
	case <-done:
	case <-ctx.Done():
	}
}

// Refresh evaluates each served model whose table has changed. To limit CPU usage, a model whose
// last evaluation was slow is skipped for a while.
func (w *Monitor) Refresh(ctx context.Context) {
	if w.Server == nil || !w.measuring.TryLock() {
		return
	}
	defer w.measuring.Unlock()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	w.interrupt.Store(&cancel)
	for _, used := range w.Server.InUse() {
		if !w.Recorder.IsScoringFile(used.Name) {
			w.refresh(ctx, used.Name)
			w.refreshLog(ctx, used.Name)
		}
	}
	maps.DeleteFunc(w.states,
		func(name string, _ *modelState) bool { return w.served(name) == nil })
}

// CatchUp evaluates a served model on its new rows now, however long that takes.
func (w *Monitor) CatchUp(ctx context.Context, name string) {
	w.measuring.Lock()
	defer w.measuring.Unlock()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	w.interrupt.Store(&cancel)
	w.update(ctx, name)
}

func (w *Monitor) refresh(ctx context.Context, name string) {
	l, rows := w.stateOf(name), w.Evaluator.TableVersion(name)
	start, today := time.Now(), dayOf(w.Now())
	if from := l.reference.from; from != nil && from.Err() != nil {
		// Rows have been removed from the table. Discard the cached column distributions, because
		// they may contain values from those rows.
		l.reference = reference{}
	}
	if p := l.prior; p.from != nil && (p.from.Err() != nil || p.release != w.served(name)) {
		l.prior = prior{}
	}
	// Return before WasAsked, which reports each request only once.
	if start.Before(l.notBefore) {
		return
	}
	changed := l.rows != rows || !l.day.Equal(today)
	if changed {
		done, ok := w.claimLog(name)
		if !ok {
			return
		}
		defer done()
	}
	requested := start.Sub(l.requestsCompared) >= requestPollInterval && w.Server.WasAsked(name)
	if !changed && !requested {
		return
	}
	lowpriority.Run(func() {
		if changed {
			w.update(ctx, name)
		}
		if requested {
			l.requestsCompared = start
			w.logFailure(ctx, name, w.compareRequests(ctx, name))
		}
	})
	if ctx.Err() == nil {
		l.rows, l.day = rows, today
		l.notBefore = restUntil(start)
	}
}

func (w *Monitor) logFailure(ctx context.Context, name string, err error) {
	if err != nil && ctx.Err() == nil && !errors.Is(err, store.ErrErased) {
		w.Log.Warn("cannot compute live metrics", "model", name, "error", err)
	}
}

// freeDuration is how long an evaluation may take without delaying the next one. If an evaluation
// takes longer, the next one is delayed by (duration − freeDuration) × acceptance.RestFactor.
const freeDuration = 50 * time.Millisecond

func restUntil(start time.Time) time.Time {
	return time.Now().Add(acceptance.RestFactor * max(time.Since(start)-freeDuration, 0))
}

func dayOf(t time.Time) time.Time { return t.UTC().Truncate(day) }

func (w *Monitor) stateOf(name string) *modelState {
	if w.states[name] == nil {
		w.states[name] = &modelState{}
	}
	return w.states[name]
}

// Flush evaluates the current models on the rows that have arrived so far. These rows will not be
// used to evaluate later models, which may have been trained on them. Call Flush before serving a
// new release, and before replacing a release's personal or local model.
func (w *Monitor) Flush(release *model.Model) {
	if interrupt := w.interrupt.Load(); interrupt != nil {
		(*interrupt)()
	}
	w.measuring.Lock()
	defer w.measuring.Unlock()
	w.stateOf(release.Name).rows = acceptance.TableVersion{}
	lowpriority.Run(func() {
		ctx, cancel := context.WithTimeout(context.Background(), flushTimeout)
		defer cancel()
		// Do not evaluate an external model here. Its predictions come from a separate trainer
		// program, which could hang and so block a rollback.
		if used, _ := w.Server.Model(release.Name); used != nil && used.External == nil {
			w.update(ctx, release.Name)
		}
		last := w.lastArrival(release)
		w.updateHistory(release.Name, func(h *history) {
			h.closeOpen()
			h.moveMark(last)
		})
	})
}

// lastArrival returns a marker for the row that arrived last in the model's table. If the table
// cannot be read, it returns a marker for the current time.
func (w *Monitor) lastArrival(m *model.Model) examples.Mark {
	if rows, _, err := w.rowsFor(m); err == nil {
		defer rows.Close()
		if last, err := rows.LastArrival(); err == nil {
			return last
		}
	}
	return examples.EndOf(w.Now())
}

var errNoTable = errors.New("the node has no table for the model")

func (w *Monitor) rowsFor(m *model.Model) (*examples.Reader, []store.Import, error) {
	table := w.Evaluator.TableOf(m)
	if table == nil {
		return nil, nil, errNoTable
	}
	rows, err := w.Evaluator.Examples.Incremental(table, m.Schema, &w.stateOf(m.Name).layout)
	return rows, table.List(), err
}

// update evaluates a model on the rows that have not been evaluated yet. It retries if an erasure
// interrupts the evaluation.
func (w *Monitor) update(ctx context.Context, name string) {
	var err error
	for range examples.MaxErasureRetries {
		if err = w.measureNew(ctx, name); !errors.Is(err, store.ErrErased) {
			break
		}
	}
	if errors.Is(err, errNoTable) {
		err = nil
		w.updateHistory(name, func(h *history) {
			h.syncImports(nil)
			h.setLog(logResults{})
			h.expire(w.Now(), h.Mark)
		})
	}
	w.logFailure(ctx, name, err)
}

// measureNew evaluates a model on new rows, one day of arrivals at a time. After each completed
// day, it records its progress in history.Mark.
func (w *Monitor) measureNew(ctx context.Context, name string) error {
	m, version := w.Server.Model(name)
	if m == nil {
		return nil
	}
	w.stateOf(name).log.evaluated = w.Recorder.Counts(name).Logged
	rows, imports, err := w.rowsFor(m)
	if err != nil {
		return err
	}
	defer rows.Close()
	// Reading rows may run a slow text encoder, which could delay the rollback of a release. To
	// prevent that, rows.Watch stops the encoder when ctx is cancelled.
	_, stop := rows.Watch(ctx)
	defer stop()
	last, err := rows.LastArrival()
	if err != nil {
		return err
	}
	g, err := w.newScorer(m, version, &w.stateOf(name).prior)
	if err != nil {
		return err
	}
	now := rows.Snapshot().Now()
	h, known := w.historyOf(name)
	if !known {
		h.Mark = last
	}
	if h.Release == 0 {
		// After a move, the log may have outcomes that were reported, and releases that must not be.
		h.First, h.ReportedUntil = h.Mark, h.Mark.Arrived
		h.withhold(max(version, 1) - 1)
	}
	if h.Release != version {
		h.Release, h.ReleaseMark = version, h.Mark
		h.dropOtherColumns(m.Schema)
	}
	if basis := w.Evaluator.Basis(name); basis.Rollback && basis.Release == version {
		h.Rollback = version
		h.Restores = basis.Restores
	}
	h.setMetric(g.Task.Figures()[0], m.Problem())
	h.Totals = m.Schema.Problem() == schemas.Totals
	h.syncImports(imports)
	// An erasure has destroyed the personal or local model since today's rows were scored. Today's
	// scores can no longer be recomputed, so finalise them.
	if h.open != nil && h.open.models() != g.models() {
		h.closeOpen()
	}
	if h.skipRestored(rows.Snapshot().RestoredUntil()) {
		w.stateOf(name).reference = reference{}
	}
	h.expire(now, last)
	logErr := w.measureLog(ctx, &g, rows, &h) // a damaged log must not stop the drift check
	h.open = nil
	today := dayOf(now)
	for d := dayOf(time.Unix(h.Mark.Arrived, 0)); !d.After(today); d = d.Add(day) {
		if h.Mark.Compare(last) >= 0 {
			break
		}
		p, err := g.measure(ctx, rows, h.Mark, d)
		if err != nil {
			return err
		}
		// Record that the scores cover rows only up to the last stored row, even if day d is over.
		// A running import may still add rows for that day, and those rows must be evaluated later.
		h.restartPoints(p)
		h.open = &p
		h.openEnd = slices.MinFunc([]examples.Mark{last, examples.EndOf(d.Add(day))},
			examples.Mark.Compare)
		if d.Before(today) {
			h.closeOpen()
		}
		h.addPoint()
		// Save the results after each past day, in case the evaluation of the next day is
		// interrupted.
		if d.Before(today) && p.Shared.Rows > 0 {
			w.replace(name, h)
		}
	}
	err = w.compareRows(ctx, m, rows, &h, last)
	w.replace(name, h)
	return cmp.Or(err, logErr)
}

func (w *Monitor) historyOf(name string) (h history, known bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	h, known = w.byModel[name]
	return h, known
}

// replace stores h, a modified copy of a model's history. It preserves the effect of any call to
// Monitor.Withhold that happened after the copy was made.
func (w *Monitor) replace(name string, h history) {
	w.updateHistory(name, func(old *history) {
		h.withhold(old.Withheld)
		*old = h
	})
}

// updateHistory calls `how` to modify a model's history. It saves the history to disk if the change
// would be impossible to recompute after a restart (see saveKey). If saving fails, a restarted node
// continues from the history that was last saved.
func (w *Monitor) updateHistory(name string, how func(*history)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	before, known := w.byModel[name]
	h := before
	how(&h)
	w.byModel[name] = h
	w.unsaved = true
	if !known || h.saveKey() != before.saveKey() {
		w.save()
	}
}

// save writes the histories of all models to disk. The caller must hold w.mu.
func (w *Monitor) save() {
	w.unsaved = false
	if err := w.file.WriteJSON(w.byModel); err != nil {
		w.Log.Warn("cannot save live metrics", "error", err)
	}
}
