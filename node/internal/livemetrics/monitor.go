// Package livemetrics measures the models that a node serves, by day, on feedback and imported rows
// that arrived after them. No model was trained or selected on such a row. It also checks those
// rows, and prediction requests, for drift from the release's training data.
//
//	w := livemetrics.Open(dir, box, deps)
//	go w.Run(ctx)
//	w.Flush(release) // before a model replaces the one in use
//
// It saves sums and shares, and no values.
package livemetrics

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"choir.example/internal/platform/lowpriority"
	"choir.example/internal/platform/pause"
	"choir.example/internal/sealedfile"
	"choir.example/model"
	"choir.example/node/inference"
	"choir.example/node/internal/acceptance"
	"choir.example/node/internal/examples"
	"choir.example/node/store"
	"choir.example/privacy/seal"
)

const (
	file         = "live"
	pollInterval = 5 * time.Second // how often to look for new rows
	// requestPollInterval is the same for requests, which wait while the server gives a sample of
	// them.
	requestPollInterval = 30 * time.Second
	day                 = 24 * time.Hour
	retentionDays       = 90
	// flushTimeout is how long a change of models waits for rows to be measured.
	flushTimeout = 10 * time.Second
)

// Deps are the collaborators of a Monitor.
type Deps struct {
	Server    *inference.Server // nil: it measures nothing
	Evaluator *acceptance.Evaluator
	Now       func() time.Time
	Log       *slog.Logger
}

// Monitor measures the models in use. It is safe for concurrent use.
type Monitor struct {
	Deps
	file      sealedfile.File
	interrupt atomic.Pointer[context.CancelFunc] // ends the last Refresh

	measuring sync.Mutex // held while rows are read, before mu; guards the field below
	states    map[string]*modelState

	mu      sync.Mutex // guards the fields below
	byModel map[string]history
	unsaved bool
}

// modelState is what a model's rows were when they were last measured.
type modelState struct {
	layout    examples.OrderCache
	rows      acceptance.TableVersion
	day       time.Time
	notBefore time.Time // until when new rows are no reason to measure again

	reference        reference
	requestsCompared time.Time // when requests were last compared
}

// Open reads what was measured before.
func Open(dir string, box *seal.Box, deps Deps) *Monitor {
	w := &Monitor{Deps: deps, file: sealedfile.In(dir, file, box), states: map[string]*modelState{},
		byModel: map[string]history{}}
	if err := w.file.ReadJSON(&w.byModel); err != nil {
		w.Log.Warn("the live quality of earlier days is lost", "file", w.file.Path, "error", err)
		w.byModel = map[string]history{}
		if errors.Is(err, seal.ErrSealed) && os.Remove(w.file.Path) == nil {
			sealedfile.RecordRepair(dir, file, "removed; the node measures live quality from today on")
		}
	}
	return w
}

// Run measures new rows until ctx ends. It takes about a hundredth of the time at most, and does
// not wait for the node's hours.
func (w *Monitor) Run(ctx context.Context) {
	for ctx.Err() == nil {
		w.Refresh(ctx)
		_ = pause.For(ctx, pollInterval) // ctx ends the loop
	}
	w.measuring.Lock()
	defer w.measuring.Unlock()
	for name := range w.states { // for the status of the stopped node
		w.updateHistory(name, (*history).closeOpen)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.unsaved {
		w.save()
	}
}

// Refresh measures the models whose rows have changed, unless that has just taken a while.
func (w *Monitor) Refresh(ctx context.Context) {
	if w.Server == nil || !w.measuring.TryLock() {
		return
	}
	defer w.measuring.Unlock()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	w.interrupt.Store(&cancel)
	for _, used := range w.Server.InUse() {
		w.refresh(ctx, used.Name)
	}
	maps.DeleteFunc(w.states,
		func(name string, _ *modelState) bool { return w.served(name) == nil })
}

func (w *Monitor) refresh(ctx context.Context, name string) {
	l, rows := w.stateOf(name), w.Evaluator.TableVersion(name)
	start, today := time.Now(), dayOf(w.Now())
	if from := l.reference.from; from != nil && from.Err() != nil {
		l.reference = reference{} // it has values of rows that are gone
	}
	changed := l.rows != rows || !l.day.Equal(today)
	requested := start.Sub(l.requestsCompared) >= requestPollInterval && w.Server.WasAsked(name)
	if !changed && !requested || start.Before(l.notBefore) {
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
		l.notBefore = time.Now().Add(acceptance.RestFactor * max(time.Since(start)-freeDuration, 0))
	}
}

func (w *Monitor) logFailure(ctx context.Context, name string, err error) {
	if err != nil && ctx.Err() == nil && !errors.Is(err, store.ErrErased) {
		w.Log.Warn("live quality not measured", "model", name, "error", err)
	}
}

// freeDuration is how long a measurement may take without a rest after it.
const freeDuration = 50 * time.Millisecond

func dayOf(t time.Time) time.Time { return t.UTC().Truncate(day) }

func (w *Monitor) stateOf(name string) *modelState {
	if w.states[name] == nil {
		w.states[name] = &modelState{}
	}
	return w.states[name]
}

// Flush measures the rows that have come so far with the models in use, and lets no later model be
// judged on them. Call it before a release is served, or gets another personal model or model
// trained alone.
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
		if used, _ := w.Server.Model(release.Name); used != nil && used.External == nil {
			w.update(ctx, release.Name) // a trainer's program may hang, and a rollback must not wait
		}
		last := w.lastArrival(release)
		w.updateHistory(release.Name, func(h *history) {
			h.closeOpen()
			h.moveMark(last)
		})
	})
}

// lastArrival returns the mark of the last row for a model. If the table does not tell, it is the
// present.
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

// update measures the rows after a model's mark.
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
			h.expire(w.Now(), h.Mark)
		})
	}
	w.logFailure(ctx, name, err)
}

// measureNew measures day by day. Each past day moves the mark.
func (w *Monitor) measureNew(ctx context.Context, name string) error {
	m, version := w.Server.Model(name)
	if m == nil {
		return nil
	}
	rows, imports, err := w.rowsFor(m)
	if err != nil {
		return err
	}
	defer rows.Close()
	_, stop := rows.Watch(ctx) // so that a rollback waits for no encoder
	defer stop()
	last, err := rows.LastArrival()
	if err != nil {
		return err
	}
	g, err := w.newScorer(m, version)
	if err != nil {
		return err
	}
	now := rows.Snapshot().Now()
	h, known := w.historyOf(name)
	if !known {
		h.Mark = last
	}
	if h.Release == 0 {
		h.First = h.Mark
	}
	if h.Release != version {
		h.Release, h.ReleaseMark = version, h.Mark
	}
	h.setMetric(g.labelTask.Figures()[0])
	h.syncImports(imports)
	if h.open != nil && h.open.models() != g.models() { // an erasure has taken some
		h.closeOpen()
	}
	h.expire(now, last)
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
		// An import that is under way has arrived after the last row, but perhaps on this day.
		h.open = &p
		h.openEnd = slices.MinFunc([]examples.Mark{last, examples.EndOf(d.Add(day))},
			examples.Mark.Compare)
		if d.Before(today) {
			h.closeOpen()
		}
		h.addPoint()
		if d.Before(today) && p.Shared.Rows > 0 { // the next day may be interrupted
			w.replace(name, h)
		}
	}
	err = w.compareRows(ctx, m, rows, &h, last)
	w.replace(name, h)
	return err
}

func (w *Monitor) historyOf(name string) (h history, known bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	h, known = w.byModel[name]
	return h, known
}

// replace replaces a model's history with a copy that was measured on. Withhold may have come
// between.
func (w *Monitor) replace(name string, h history) {
	w.updateHistory(name, func(old *history) {
		h.withhold(old.Withheld)
		*old = h
	})
}

// updateHistory changes a model's history, and saves it if its outline differs. If that fails,
// the next start measures from the mark before.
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

// save writes the file. The caller holds mu.
func (w *Monitor) save() {
	w.unsaved = false
	if err := w.file.WriteJSON(w.byModel); err != nil {
		w.Log.Warn("live quality not saved", "error", err)
	}
}
