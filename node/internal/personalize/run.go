package personalize

import (
	"cmp"
	"context"
	"errors"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/platform/lowpriority"
	"choir.example/internal/predict/personal"
	"choir.example/model"
	"choir.example/node/inference"
	"choir.example/node/internal/acceptance"
	"choir.example/node/internal/examples"
	"choir.example/node/internal/schedule"
	"choir.example/node/store"
)

const (
	checkInterval      = 5 * time.Second // how often to look for new rows
	minRetrainInterval = time.Minute     // between two trainings for new rows
	retryDelay         = 10 * time.Minute
	// A model is trained again when the number of rows has moved by this share, and after a day for
	// any change.
	retrainFraction = .1
	day             = 24 * time.Hour
)

// Run adapts the releases in use until ctx ends. It works only when the schedule lets the node
// train.
func (a *Adapter) Run(ctx context.Context) {
	for ctx.Err() == nil {
		for _, used := range a.Server.InUse() {
			release, version := a.Server.Model(used.Name)
			if release == nil || version != used.Version || !a.wants(release, version) {
				continue
			}
			if e := (*a.entries.Load())[used.Name]; e != nil && !a.isCurrent(e) {
				_ = a.Prune() // it logs, and the file's key is gone
			}
			if a.isDue(release) && a.Schedule.PauseReason() == "" && !a.Evaluator.IsBusy() {
				lowpriority.Run(func() { a.retrain(ctx, used, release) })
			}
		}
		select {
		case <-ctx.Done():
		case <-a.wake:
		case <-time.After(checkInterval):
		}
	}
}

// isDue reports whether a release that the node wants adapted needs a training.
func (a *Adapter) isDue(release *model.Model) bool {
	e, table, now := a.entryOf(release), a.Evaluator.TableOf(release), a.Now()
	switch {
	case e == nil || e.table != table:
		return true
	case table == nil, now.Before(e.notBefore) && !now.Before(e.Time): // unless the clock was set back
		return false
	case e.failed || e.source.Err() != nil: // rows have expired
		return true
	}
	rows := table.Snapshot()
	defer rows.Close()
	changed, stored := e.loaded || rows.Revision() != e.source.Revision(), storedRows(rows)
	if now.Sub(e.Time).Abs() >= day {
		return changed || a.Evaluator.Basis(release.Name).Days > 0
	}
	return changed && (e.Model == nil ||
		float64(max(stored-e.Stored, e.Stored-stored)) >= retrainFraction*float64(e.Stored))
}

func storedRows(rows *store.Snapshot) int {
	return rows.Count(store.Train) + rows.Count(store.Validation)
}

// errYielded ends a training when a round or a release needs its memory, or the node rests.
var errYielded = errors.New("other work needs the memory, or the node rests")

// retrain trains the personal model of a release and serves it, unless something has come in
// between.
func (a *Adapter) retrain(ctx context.Context, used inference.ModelInUse, release *model.Model) {
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	if !a.begin(abort) {
		return
	}
	e := &entry{savedModel: savedModel{Release: used, Time: a.Now()}, release: release,
		table: a.Evaluator.TableOf(release), reason: "the node has no table for it"}
	var err error
	if e.table != nil {
		e.source = e.table.Snapshot() // before the rows' own, so that no erasure falls in between
		defer e.source.Close()
		e.Stored = storedRows(e.source)
		err = a.Schedule.UntilPause(ctx, func(ctx context.Context) error {
			return a.train(ctx, e, func() { abort(errYielded) })
		})
	}
	if e.Model != nil {
		a.Evaluator.NotifyChange(release)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if ctx.Err() != nil || errors.Is(err, schedule.ErrPaused) || !a.isCurrent(e) ||
		e.source != nil && e.source.Err() != nil {
		return // it is still due
	}
	if err != nil {
		a.Log.Warn("release not adapted", "model", used.Name, "version", used.Version, "error", err)
		e.reason, e.failed, e.notBefore = "adapting it has failed: "+err.Error(), true, e.Time.Add(retryDelay)
	}
	a.put(e)
	if err := a.save(e); err != nil {
		a.Log.Warn("personal model not saved", "model", used.Name, "error", err)
	}
}

// begin reports whether a training may begin.
func (a *Adapter) begin(abort context.CancelCauseFunc) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.abort = abort
	return a.suspended == 0
}

// train fills in an entry's model, or why there is none. yield is called if others need its memory,
// or if the node begins to rest.
func (a *Adapter) train(ctx context.Context, e *entry, yield func()) error {
	start, release := time.Now(), e.release
	basis := a.Evaluator.Basis(release.Name)
	rows, err := a.Evaluator.RowsFor(release.Schema, basis.ForPersonalModel(e.Time))
	if err != nil {
		return err
	}
	defer rows.Close()
	ctx, stop := rows.Watch(ctx)
	defer stop()
	own := personal.NewExamples(release, a.Server.Predictor(release))
	training, validation := own.Capacity(a.Evaluator.Examples.Budget().ForPersonalization())
	if validation == 0 {
		e.reason = "adapting it needs more memory; raise memory in the node's configuration"
		return nil
	}
	if training, validation, err = limitRows(rows, training, validation); err != nil {
		return err
	}
	switch {
	case training == 0:
		e.reason = "the node has no training rows for it"
		return nil
	case validation == 0 && basis.FollowsDrift():
		e.reason = "the job has found a change, and the node's rows are older"
		return nil
	}
	done, err := a.Evaluator.Claim(ctx, own.Bytes(training+validation), yield)
	if err != nil {
		return err
	}
	defer done()
	var paused time.Duration
	background := a.Evaluator.Pauser(ctx)
	pause := func() {
		begin := time.Now()
		background()
		paused += time.Since(begin)
		if a.Schedule.PauseReason() != "" {
			yield()
		}
	}
	read := func(add func([]schemas.Row)) func([]schemas.Row) error {
		return func(rows []schemas.Row) error {
			pause()
			add(rows)
			return ctx.Err()
		}
	}
	own.Reserve(training, validation)
	if err := cmp.Or(rows.Each(store.Train, read(own.AddTraining)),
		rows.Each(store.Validation, read(own.AddValidation))); err != nil {
		return err
	}
	if e.Model, err = own.Adapt(ctx, pause); err != nil {
		return err
	}
	e.reason, e.Rows = "", training
	e.notBefore = e.Time.Add(max(minRetrainInterval, acceptance.RestFactor*(time.Since(start)-paused)))
	return nil
}

// limitRows makes a reader use at most so many of the newest rows, and returns how many it has.
func limitRows(rows *examples.Reader, maxTrain, maxValidation int) (
	training, validation int, err error,
) {
	rows.Limit(store.Train, maxTrain)
	rows.Limit(store.Validation, maxValidation)
	if training, err = rows.Count(store.Train); err == nil {
		validation, err = rows.Count(store.Validation)
	}
	return training, validation, err
}
