package acceptance

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"
	"weak"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/livequality"
	"choir.example/internal/eval/review"
	"choir.example/internal/eval/scorecard"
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
	// RestFactor limits how often new rows cause a release to be evaluated again. After an
	// evaluation that took time t, the node waits at least RestFactor × t before new rows trigger
	// another.
	RestFactor = 100
)

// checkpoint identifies the release, rows and personal model that were last evaluated.
type checkpoint struct {
	version uint64
	rows    TableVersion
	// personal is a weak pointer, so that the checkpoint does not keep a personal model in memory
	// after an erasure has discarded it.
	personal  weak.Pointer[personal.Model]
	notBefore time.Time // earliest time at which new rows trigger an evaluation
}

// TableVersion identifies the contents of a table, and changes whenever they do. The zero value
// means that there is no table.
type TableVersion struct {
	table    *store.Store
	revision uint64
}

// TableVersion returns the current version of the table that the named model's served release
// reads. It returns the zero value if there is no such release or table.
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

// TableOf returns the table that matches the model's schema, or nil if there is none.
func (e *Evaluator) TableOf(m *model.Model) *store.Store {
	table, err := e.Tables.For(m.Schema)
	if err != nil || store.Misfit(table.Schema(), m.Schema) != "" {
		return nil
	}
	return table
}

// Run keeps the metrics of the served releases up to date until ctx is cancelled. It also trains
// local models for comparison. It does this work only while the node's schedule allows training.
func (e *Evaluator) Run(ctx context.Context, when *schedule.Schedule) {
	checkpoints := map[string]checkpoint{}
	for ctx.Err() == nil {
		wait := pollInterval
		e.local.dropErased()
		for _, used := range e.Server.InUse() {
			now := checkpoint{version: used.Version, rows: e.TableVersion(used.Name)}
			if m, _ := e.Server.Model(used.Name); m != nil {
				now.personal = weak.Make(e.PersonalModel(m))
				// Call LocalModel for its side effect: if an erasure has discarded the local model,
				// it marks the model for retraining.
				e.LocalModel(m)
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
				e.Log.Warn("cannot compare the release with a local model", "model", used.Name,
					"version", used.Version, "error", err)
				wait = retryDelay
			}
		}
		_ = pause.For(ctx, wait) // An error means that ctx was cancelled, which ends the loop.
	}
}

// awaitsVectors reports whether the named model's text encoder still has many texts to convert to
// vectors. Evaluator.Run does not evaluate the model until most of them are converted.
func (e *Evaluator) awaitsVectors(name string) bool {
	m, _ := e.Server.Model(name)
	if m == nil {
		return false
	}
	table := e.TableOf(m)
	return table != nil && embedding.IsWanted(table, m.Schema) &&
		embedding.Remaining(table, m.Schema) > embedding.SmallBacklog
}

// isDue reports whether the model's served release needs to be evaluated again, for example because
// the release or the table's rows have changed.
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

// refresh evaluates the named model's served release. It returns the earliest time at which new
// rows may trigger the next evaluation.
//
// It also trains a local model for comparison, once per release. That model is retrained if the
// number of validation rows changes by more than a quarter.
func (e *Evaluator) refresh(ctx context.Context, name string) (rest time.Time, err error) {
	start := time.Now()
	if m, version := e.Server.Model(name); m != nil && m.Problem().UsesLog() {
		return start, e.refreshBaskets(ctx, m, version)
	}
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

// measureServed evaluates the release in use and records its metric. It returns the release's
// version and the number of validation rows.
func (e *Evaluator) measureServed(name string) (version uint64, evaluatedRows int, _ error) {
	m, version := e.Server.Model(name)
	if m == nil {
		// The model's release was recalled after this evaluation was scheduled, so the model is no
		// longer served.
		return 0, 0, store.ErrErased
	}
	known := e.results.get(name)
	rows, err := e.RowsFor(m.Schema, known.Basis)
	if err != nil {
		return 0, 0, err
	}
	defer rows.Close()
	now, err := e.scoreValidation(m, rows)
	if err != nil {
		return 0, 0, err
	}
	why := known.Basis.whyNotEvaluated(rows)
	note := func(w *savedResult) {
		if w.Baskets != nil {
			w.Baskets, w.Local = nil, nil
		}
		w.Metric, w.Release = now.Metric, version
		w.Federated, w.Personal = now.Federated, now.Personal
		w.SharedLine, w.PersonalLine = now.SharedLine, now.PersonalLine
		w.setNotEvaluated(why)
	}
	was := fmt.Sprint(known.String(), known.Headline(), known.NotEvaluated)
	note(&known)
	// Save the result to disk only if the text shown in the node's status has changed. Most
	// evaluations change the metrics too little to alter that text.
	if fmt.Sprint(known.String(), known.Headline(), why) != was {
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

// Adapts reports whether the node's settings give a release in use a personal model.
func (e *Evaluator) Adapts(m *model.Model) bool {
	return personal.SupportsModel(m) && e.Personalises(e.Basis(m.Name))
}

// scoreValidation scores a release, its personal model and the baselines on the validation rows.
func (e *Evaluator) scoreValidation(m *model.Model, from *examples.Reader) (r Result, _ error) {
	if m.Schema.Problem() == schemas.Texts {
		return scoreTexts(m, from)
	}
	s, err := scorecard.For(m)
	known, kind := scorecard.NewKnown(m.Schema), m.Schema.LabelColumn().Kind
	if err = cmp.Or(err, from.NewestTrainingLabels(known.Add)); err != nil {
		return r, err
	}
	sheets := []*scorecard.ValidationSheet{s.NewValidationSheet(known), s.NewValidationSheet(known)}
	p := e.Server.Predictor(m)
	models := []scorecard.Predictor{scorecard.FixedMix(m, scorecard.Shared(p))}
	if own := e.PersonalModel(m); own != nil {
		models = append(models, scorecard.CrossValidated(p, own))
	}
	unlisted, failed := from.Unlisted()
	groups := schemas.NewGroupCounter(m.Schema)
	size := scorecard.NewSizeCounter(m.Schema)
	err = from.Validation(func(rows []schemas.Row, has [][]int32) {
		for _, row := range rows {
			size.Add(row, groups.Add(row))
		}
		b, err := from.ScoredBatch(rows, has)
		failed = cmp.Or(failed, err)
		for i, one := range models {
			sheets[i].Add(b, one)
		}
	})
	var values [2]*float64 // without misses, like the local model's
	var lines [2]*livequality.Headline
	for i, sheet := range sheets {
		if all := task.Values(s.Task, new(sheet.Evaluation())); all != nil {
			values[i] = fromMillionths(all[0])
		}
		sheet.AddMisses(unlisted)
		if c := sheet.Card(); c.Weight > 0 {
			rare := scorecard.HasRareClasses(kind, known.Counts())
			lines[i] = livequality.NewHeadline(livequality.SourceValidation, kind,
				c.Message(kind, rare, size.Size()))
			lines[i].Worse = c.ClearlyWorse(kind, rare)
		}
	}
	return Result{Metric: s.Task.Figures()[0].Title, Federated: values[0], Personal: values[1],
		SharedLine: lines[0], PersonalLine: lines[1]}, cmp.Or(err, failed)
}

// scoreTexts is scoreValidation for a text label, which has no baselines on the node.
func scoreTexts(m *model.Model, from *examples.Reader) (Result, error) {
	trainer, failure := checked(m, m.Predictor())
	loss, err := review.NewLoss(m, trainer, m.Statistics)
	if err != nil {
		return Result{}, err
	}
	r, err := measure(m, loss, from, hiddenInputs{})
	return Result{Metric: r.metric.Title, Federated: r.value}, cmp.Or(err, failure())
}
