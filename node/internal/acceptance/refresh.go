package acceptance

import (
	"context"
	"errors"
	"time"
	"weak"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/review"
	"choir.example/internal/platform/lowpriority"
	"choir.example/internal/platform/pause"
	"choir.example/internal/predict/personal"
	"choir.example/model"
	"choir.example/model/task"
	"choir.example/node/internal/embedding"
	"choir.example/node/internal/examples"
	"choir.example/node/internal/schedule"
	"choir.example/node/store"
)

const (
	pollInterval = 5 * time.Second  // how often to look for a new release and for new rows
	retryDelay   = 10 * time.Minute // pause after an error
	// RestFactor is how many times as long as a measurement took the next one waits for new rows.
	RestFactor = 100
)

// checkpoint is what the metric of a model was last measured on.
type checkpoint struct {
	version   uint64
	rows      TableVersion
	personal  weak.Pointer[personal.Model] // it must not outlast an erasure here
	notBefore time.Time                    // new rows cause no measurement before then
}

// TableVersion stands for the contents of a table. It changes with them, and is zero without a
// table.
type TableVersion struct {
	table    *store.Store
	revision uint64
}

// TableVersion returns the present rows of the model in use.
func (e *Evaluator) TableVersion(name string) TableVersion {
	m, _ := e.Server.Model(name)
	if m == nil {
		return TableVersion{}
	}
	table := e.TableOf(m)
	if table == nil {
		return TableVersion{}
	}
	return TableVersion{table, table.Revision()}
}

// TableOf returns the table whose rows a model takes, or nil.
func (e *Evaluator) TableOf(m *model.Model) *store.Store {
	table, err := e.Tables.For(m.Schema)
	if err != nil || store.Misfit(table.Schema(), m.Schema) != "" {
		return nil
	}
	return table
}

// Run keeps the metrics of the releases in use up to date, and compares them with models that it
// trains alone, until ctx ends. It works only when the schedule lets the node train.
func (e *Evaluator) Run(ctx context.Context, when *schedule.Schedule) {
	checkpoints := map[string]checkpoint{}
	for ctx.Err() == nil {
		wait := pollInterval
		e.local.dropErased()
		for _, used := range e.Server.InUse() {
			now := checkpoint{version: used.Version, rows: e.TableVersion(used.Name)}
			if m, _ := e.Server.Model(used.Name); m != nil {
				now.personal = weak.Make(e.PersonalModel(m))
				e.LocalModel(m) // notices if that model is gone
			}
			err := when.UntilPause(ctx, func(ctx context.Context) (err error) {
				if e.isDue(used.Name, checkpoints[used.Name], now) && when.PauseReason() == "" &&
					!e.awaitsVectors(used.Name) {
					lowpriority.Run(func() { now.notBefore, err = e.refresh(ctx, used.Name) })
					checkpoints[used.Name] = now
				}
				return err
			})
			if err != nil {
				delete(checkpoints, used.Name)
			}
			if err != nil && ctx.Err() == nil && !errors.Is(err, store.ErrErased) &&
				!errors.Is(err, schedule.ErrPaused) && !errors.Is(err, errYielded) {
				e.Log.Warn("release not compared with a model trained alone", "model", used.Name,
					"version", used.Version, "error", err)
				wait = retryDelay
			}
		}
		_ = pause.For(ctx, wait) // ctx ends the loop
	}
}

// awaitsVectors reports whether the background has yet to encode many rows for a release in use.
func (e *Evaluator) awaitsVectors(name string) bool {
	m, _ := e.Server.Model(name)
	if m == nil {
		return false
	}
	table := e.TableOf(m)
	return table != nil && embedding.IsWanted(table, m.Schema) &&
		embedding.Remaining(table, m.Schema) > embedding.SmallBacklog
}

// isDue reports whether a release in use needs a look.
func (e *Evaluator) isDue(name string, last, now checkpoint) bool {
	switch known := e.results.get(name); {
	case now.rows == TableVersion{}:
		return false
	case last.version != now.version || last.personal != now.personal ||
		known.ValidationRows > 0 && !known.isDone(now.version):
		return true
	}
	return last.rows != now.rows && !time.Now().Before(last.notBefore)
}

// refresh measures the release in use. It trains a model alone for each release, and again when the
// rows that judge both have changed by a quarter. It returns until when to rest.
func (e *Evaluator) refresh(ctx context.Context, name string) (rest time.Time, err error) {
	start := time.Now()
	version, evaluatedRows, err := e.measureServed(name)
	rest = time.Now().Add(RestFactor * time.Since(start))
	known := e.results.get(name)
	change := evaluatedRows - known.ValidationRows
	moved := 4*max(change, -change) > known.ValidationRows
	if err != nil || known.isDone(version) && !moved || evaluatedRows+known.ValidationRows == 0 {
		return rest, err
	}
	if known.Job != nil && evaluatedRows > 0 {
		err = e.trainLocal(ctx, name)
	}
	if ctx.Err() == nil && !errors.Is(err, store.ErrErased) && !errors.Is(err, errYielded) {
		e.updateResult(name, func(w *savedResult) {
			w.ComparedRelease, w.ValidationRows = version, evaluatedRows
		})
	}
	return rest, err
}

// measureServed notes the metric of the release in use. It returns on how many rows that is.
func (e *Evaluator) measureServed(name string) (version uint64, evaluatedRows int, _ error) {
	m, version := e.Server.Model(name)
	if m == nil { // it was recalled meanwhile
		return 0, 0, store.ErrErased
	}
	known := e.results.get(name)
	rows, err := e.RowsFor(m.Schema, known.Basis)
	if err != nil {
		return 0, 0, err
	}
	defer rows.Close()
	loss, err := review.NewLoss(m, e.Server.Predictor(m), m.Statistics)
	if err != nil {
		return 0, 0, err
	}
	served, err := measure(m, loss, rows)
	if err != nil {
		return 0, 0, err
	}
	own, err := e.measurePersonal(m, rows)
	if err != nil {
		return 0, 0, err
	}
	why := known.Basis.whyNotEvaluated(rows)
	note := func(w *savedResult) {
		w.Metric, w.Release = served.metric.Title, version
		w.Federated, w.Personal = served.value, own
		w.setNotEvaluated(why)
	}
	was := known.String() + known.NotEvaluated
	note(&known)
	if known.String()+why != was { // most new rows change no digit, and cost no write
		e.updateResult(name, note)
	}
	if why == "" {
		evaluatedRows, err = rows.Count(store.Validation)
	}
	return version, evaluatedRows, err
}

// PersonalModel returns the personal model of a release in use, or nil.
func (e *Evaluator) PersonalModel(m *model.Model) *personal.Model {
	if e.Personal == nil {
		return nil
	}
	return e.Personal(m)
}

// measurePersonal returns the metric of a release's personal model; nil without one, or if the rows
// do not tell.
func (e *Evaluator) measurePersonal(m *model.Model, from *examples.Reader) (*float64, error) {
	own := e.PersonalModel(m)
	if own == nil {
		return nil, nil
	}
	labelTask, err := task.OfModel(m)
	if err != nil {
		return nil, err
	}
	var sum model.Evaluation
	err = from.Validation(func(rows []schemas.Row, _ [][]int32) {
		sum.Add(personal.Evaluate(m, labelTask, e.Server.Predictor(m), rows,
			own.AdjustCrossValidated))
	})
	if values := task.Values(labelTask, &sum); values != nil {
		return fromMillionths(values[0]), err
	}
	return nil, err
}
