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
	"choir.example/node/internal/acceptance"
	"choir.example/node/internal/examples"
	"choir.example/node/internal/inference"
	"choir.example/node/internal/schedule"
	"choir.example/node/store"
)

const (
	checkInterval      = 5 * time.Second // how often to look for new rows
	minRetrainInterval = time.Minute     // minimum time before new rows trigger retraining
	retryDelay         = 10 * time.Minute
	// A personal model is retrained when the number of rows has changed by at least
	// retrainFraction. Once the model is a day old, any change in the rows triggers retraining.
	retrainFraction = .1
	day             = 24 * time.Hour
)

// Run trains personal models for the releases in use until ctx is cancelled. It works only while
// the schedule allows training.
func (a *Adapter) Run(ctx context.Context) {
	for ctx.Err() == nil {
		for _, used := range a.Server.InUse() {
			release, version := a.Server.Model(used.Name)
			if release == nil || version != used.Version || !a.wants(release, version) {
				continue
			}
			if e := (*a.entries.Load())[used.Name]; e != nil && !a.isCurrent(e) {
				// Destroy the personal model, because its release was replaced or some of its
				// training rows were erased. The error can be ignored, because a.Prune logs it. If
				// the model's file survives an erasure, it cannot be read, because the erasure
				// destroyed its encryption key.
				_ = a.Prune()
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

// isDue reports whether a release's personal model needs to be trained or retrained.
func (a *Adapter) isDue(release *model.Model) bool {
	e, table, now := a.entryOf(release), a.Evaluator.TableOf(release), a.Now()
	switch {
	case e == nil || e.table != table || e.outdated:
		return true
	// Do not retrain before e.notBefore, unless the clock has been set back to before the last
	// training.
	case table == nil, now.Before(e.notBefore) && !now.Before(e.Time):
		return false
	case e.failed || e.source.Err() != nil: // training failed, or rows have expired
		return true
	case e.loaded && release.Network.HasWindow() && !e.Model.Calibrated():
		return true // an earlier version, which did not calibrate, may have saved the model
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

// errYielded cancels the training of a personal model. This happens when a round or the
// installation of a release needs the memory, or when the schedule no longer allows training.
var errYielded = errors.New("other work needs the memory, or training is paused")

// retrain trains and serves the personal model of a release. It discards the result if training was
// interrupted, or if the release was replaced or rows were removed in the meantime.
func (a *Adapter) retrain(ctx context.Context, used inference.ModelInUse, release *model.Model) {
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	if !a.begin(abort) {
		return
	}
	e := &entry{savedModel: savedModel{Release: used, Time: a.Now()}, release: release,
		table: a.Evaluator.TableOf(release), reason: "the node has no table for the model"}
	var err error
	if e.table != nil {
		// Take the snapshot before reading any rows, so that it detects every erasure that could
		// affect the model.
		e.source = e.table.Snapshot()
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
		// The result is incomplete or out of date, so discard it. Run will train the model again if
		// it is still needed.
		return
	}
	if err != nil {
		a.Log.Warn("cannot train the personal model",
			"model", used.Name, "version", used.Version, "error", err)
		e.reason, e.failed, e.notBefore = "training the personal model "+
			"failed: "+err.Error(), true, e.Time.Add(retryDelay)
	}
	a.put(e)
	if err := a.save(e); err != nil {
		a.Log.Warn("cannot save the personal model", "model", used.Name, "error", err)
	}
}

// begin is called before training starts. It saves the `abort` function so that Suspend can cancel
// the training. It returns false if training is currently suspended.
func (a *Adapter) begin(abort context.CancelCauseFunc) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.abort = abort
	return a.suspended == 0
}

// train trains a personal model and stores it in e.Model. If no model can be trained, it stores the
// reason in e.reason. It calls the `yield` callback if other work needs the memory, or if the
// schedule no longer allows training.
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
		e.reason = "a personal model needs more memory; increase the memory setting in the node's " +
			"configuration"
		return nil
	}
	if training, validation, err = limitRows(rows, training, validation); err != nil {
		return err
	}
	switch {
	case training == 0:
		e.reason = "the node has no training rows for the model"
		return nil
	case validation == 0 && basis.FollowsDrift():
		e.reason = "the job detected concept drift, and the node's rows are from before the drift"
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

// limitRows limits a reader to the newest maxTrain training rows and maxValidation validation rows.
// It returns the resulting row counts.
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
