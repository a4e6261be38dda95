package acceptance

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/standalone"
	"choir.example/internal/job/capability"
	"choir.example/internal/job/footprint"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/platform/lowpriority"
	"choir.example/internal/platform/pause"
	"choir.example/internal/predict/personal"
	"choir.example/internal/present/format"
	"choir.example/internal/usererr"
	"choir.example/model"
	"choir.example/node/internal/examples"
	"choir.example/node/internal/inference"
	"choir.example/node/store"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// Evaluator evaluates models on the node's newest validation rows. It checks each new release
// before it is served, and later compares it with a locally trained model. The Evaluator sends
// nothing off the machine.
//
// Set the exported fields, then call Open. It is safe for concurrent use.
type Evaluator struct {
	ServeWorse bool // accept releases even if they are worse than the one in use
	// TrainLocal enables local models. The Evaluator then saves each job's spec, so that Run can
	// train a local model with the same settings.
	TrainLocal bool

	// Server is the prediction server that serves the current releases. Only CheckWorse and Run
	// require it.
	Server   *inference.Server
	Tables   *store.Tables
	Examples *examples.Pool
	// IsBusy reports whether the node is working on a round. Background tasks pause while it
	// returns true.
	IsBusy func() bool
	Log    *slog.Logger
	// Personal is an optional callback. It returns the personal model of a served release, or nil
	// if there is none.
	Personal func(release *model.Model) *personal.Model
	// Personalises reports whether a basket recommender may use the node's own sales.
	Personalises func(Basis) bool
	// BeforeChange is called before a release is served, and before the release's local or personal
	// model is replaced. The field is optional.
	BeforeChange func(release *model.Model)

	results        *results
	local          *localModels
	backgroundSlot chan struct{} // semaphore that allows one background task at a time
	logSlot        chan struct{} // see ClaimLog
}

// Open loads the saved results from dir.
func (e *Evaluator) Open(dir string, box *seal.Box) {
	e.results, e.backgroundSlot = openResults(dir, box, e.Log), make(chan struct{}, 1)
	e.logSlot = make(chan struct{}, 1)
	e.local = &localModels{dir: dir, byName: map[string]localModel{}}
}

// NotifyChange calls BeforeChange to signal that the release in use, or its local or personal
// model, is about to change.
func (e *Evaluator) NotifyChange(release *model.Model) {
	if e.BeforeChange != nil && release != nil {
		e.BeforeChange(release)
	}
}

// Results returns the evaluation results, sorted by model name. It includes each model that has a
// metric, a rejected release or a reason why it cannot be evaluated.
func (e *Evaluator) Results() []Result {
	all := e.results.all()
	for i := range all {
		var m *model.Model
		if e.Server != nil {
			m, _ = e.Server.Model(all[i].Model)
		}
		if m == nil || e.PersonalModel(m) == nil {
			// The node is not serving a personal model, and may have deleted the one that it had.
			// Omit that model's saved metric.
			all[i].Personal = nil
		}
		if m != nil && e.TableOf(m) == nil {
			// The model's table has been dropped, so omit the metrics that were computed on its
			// rows.
			all[i].Federated, all[i].Local, all[i].Baskets = nil, nil, nil
		}
	}
	return slices.DeleteFunc(all, Result.isEmpty)
}

// Refused returns the latest release of a model that this node rejected as worse, or nil if there
// is none.
func (e *Evaluator) Refused(model string) *RefusedRelease { return e.results.get(model).Refused }

// ForgetRefused clears the record of a model's rejected release.
func (e *Evaluator) ForgetRefused(model string) {
	if e.Refused(model) != nil {
		e.updateResult(model, func(w *savedResult) { w.Refused = nil })
	}
}

// Size is the memory usage of a release, in bytes.
type Size struct {
	Served int64 `json:"served"`
	// Loading is the peak memory usage while the release is being loaded, from its download until
	// it is served.
	Loading int64 `json:"loading"`
}

// Largest returns, by model name, a memory size to use instead of the served release's real size.
//
// A model has an entry if the node evaluated several of its releases on protected rows. Which
// release the node chose must stay secret, and the real size could reveal it. The entry is
// therefore the size of the largest evaluated release.
func (e *Evaluator) Largest() map[string]Size { return e.results.largest() }

// SetLargest sets the size that Largest returns for a model. The zero Size removes the entry.
func (e *Evaluator) SetLargest(model string, size Size) {
	if e.results.get(model).Largest != size {
		e.updateResult(model, func(w *savedResult) { w.Largest = size })
	}
}

// RecordServing is called before the node starts serving a release. It saves b, the settings that
// select the rows on which the release will be evaluated. If there are too few such rows, it also
// saves an explanation for the node owner.
func (e *Evaluator) RecordServing(m *model.Model, b Basis) {
	var why string
	if rows, err := e.RowsFor(m.Schema, b); err == nil {
		lowpriority.Run(func() { why = b.whyNotEvaluated(rows) })
		rows.Close()
	}
	if known := e.results.get(m.Name); known.Basis != b || known.NotEvaluated != why {
		e.updateResult(m.Name, func(w *savedResult) {
			w.Basis = b
			w.setNotEvaluated(why)
		})
	}
}

// Basis returns the row selection that is used to evaluate the served release of a model.
func (e *Evaluator) Basis(model string) Basis { return e.results.get(model).Basis }

// RefusedBasis returns the row selection that is used to evaluate the last rejected release of a
// model.
func (e *Evaluator) RefusedBasis(model string) Basis { return e.results.get(model).RefusedBasis }

// ErrWorse is wrapped by the error that CheckWorse returns for a rejected release.
var ErrWorse = errors.New("the release performs worse than the one in use")

// ErrTrainerFailed is wrapped together with ErrWorse if the release could not be evaluated. It is
// then rejected like a worse one, because asking for it again would show the coordinators that
// this node's rows made the trainer fail. It should be evaluated again even without new rows.
var ErrTrainerFailed = errors.New("the trainer failed to evaluate it on this node's validation " +
	"rows, and will try again; see the node's log")

// CheckWorse returns an error if a release performs significantly worse on this node's rows than
// the release in use, unless ServeWorse is set. A rejected release stays rejected until a later
// evaluation shows that it is no longer worse.
func (e *Evaluator) CheckWorse(ctx context.Context, m *model.Model, version uint64, b Basis) error {
	var why string
	var measured bool
	was, margin := e.Refused(m.Name), float64(minZScore)
	again := was != nil && was.Release == version
	if was != nil {
		margin = refusedZScore
	}
	lowpriority.Run(func() { why, measured = e.whyWorse(m, b, margin) })
	if ctx.Err() != nil { // a trainer stops scoring when the node shuts down
		return ctx.Err()
	}
	if why == "" && again && !measured && !e.ServeWorse {
		return usererr.WithKind(errors.New(was.Reason), ErrWorse)
	}
	if why == "" {
		return nil
	}
	if e.ServeWorse {
		e.Log.Warn("serving a release that performs worse on this node, because serve_worse is true",
			"model",
			m.Name, "version", version, "reason", why)
		return nil
	}
	failed := why == ErrTrainerFailed.Error()
	why += "; to serve it anyway, set serve_worse: true in the node's configuration"
	refused := RefusedRelease{version, why}
	if was == nil || *was != refused {
		e.updateResult(m.Name, func(w *savedResult) { w.Refused, w.RefusedBasis = &refused, b })
	}
	if failed {
		return usererr.WithKind(usererr.WithKind(errors.New(why), ErrTrainerFailed), ErrWorse)
	}
	return usererr.WithKind(errors.New(why), ErrWorse)
}

// whyWorse describes how much worse m performs than the release that is being served. It returns ""
// if the difference is less than `margin` standard errors.
//
// `conclusive` is false if the node cannot read its rows, or has too few of them. However, if the
// job has detected concept drift, a comparison on too few rows counts as conclusive. This lets the
// node reverse a rejection that was based on outdated rows.
func (e *Evaluator) whyWorse(
	m *model.Model, b Basis, margin float64,
) (why string, conclusive bool) {
	old, version := e.Server.Model(m.Name)
	inUse := e.results.get(m.Name).Basis
	if old == nil || b.ReplacesPlain && !inUse.ReplacesPlain || !sameTargets(old, m) {
		return "", true
	}
	b.Private = b.Private || inUse.Private
	compare := e.compareOnRows
	if m.Problem().UsesLog() {
		compare = e.compareOnBaskets
	}
	retried := false
	for range examples.MaxErasureRetries {
		rows, err := e.RowsFor(m.Schema, b)
		if err != nil {
			// The models cannot be compared, usually because the node has no table for this model.
			return "", false
		}
		found, evaluated, err := compare(old, m, rows, b, margin)
		rows.Close()
		if err == nil {
			return found.describe(version), evaluated >= minRows || b.FollowsDrift()
		}
		if errors.Is(err, ErrTrainerFailed) {
			return err.Error(), false
		}
		if errors.Is(err, store.ErrErased) {
			continue
		}
		e.Log.Warn("cannot compare the new release with the one in use", "model", m.Name, "error", err)
		if retried || !errors.Is(err, errServedFailed) {
			break
		}
		retried = true
	}
	return "", false
}

// regression is a metric on which a new release is clearly worse than the one in use.
type regression struct {
	title, data string
	was, is     float64
	note        string
}

// describe returns "" if r is nil.
func (r *regression) describe(inUse uint64) string {
	if r == nil {
		return ""
	}
	is, was := format.MetricPair(r.is, r.was)
	return fmt.Sprintf("its %s on this node's %s is %s, whereas the release in use (%d) has %s%s",
		r.title, r.data, is, inUse, was, r.note)
}

func (e *Evaluator) compareOnRows(
	old, m *model.Model, rows *examples.Reader, b Basis, margin float64,
) (found *regression, evaluated int, _ error) {
	before, now, err := measureBoth(old, e.Server.Predictor(old), m, rows)
	if title, was, is, worse := now.clearlyWorse(before, margin); worse && err == nil {
		found = &regression{title, "validation rows", was, is, b.ageNote(rows)}
		if !b.Validation.All() {
			found.data = "newest validation rows"
		}
	}
	return found, len(now.losses), err
}

// RowsFor returns a reader for the table with the given schema, restricted to the rows that b
// selects for evaluation. The reader has the same limits on the number of rows as a training round.
func (e *Evaluator) RowsFor(schema *schemas.Schema, b Basis) (*examples.Reader, error) {
	table, err := e.Tables.For(schema)
	if err != nil {
		return nil, err
	}
	rows, err := e.Examples.Background(table, schema)
	if err == nil {
		b.apply(rows)
	}
	return rows, err
}

// updateResult calls the given function to modify a model's result, and then saves the result.
// Errors are logged.
func (e *Evaluator) updateResult(model string, how func(*savedResult)) {
	if err := e.results.update(model, how); err != nil {
		e.Log.Warn("cannot save evaluation results", "model", model, "error", err)
	}
}

// RememberJob stores the spec of the job that trains a model, so that Run can train a local model
// with the same settings.
func (e *Evaluator) RememberJob(spec *choirv1.JobSpec, declared jobspec.Declared) {
	if !e.TrainLocal || len(spec.Schema) == 0 || !jobspec.Publishes(spec) || declared.Family.UsesLog ||
		spec.Rounds == 0 || declared.Check(capability.Part{Needs: capability.Native}) != nil {
		// Local models are disabled, or this kind of job has none that is trained from its spec.
		return
	}
	body, err := proto.MarshalOptions{Deterministic: true}.Marshal(spec)
	if err == nil && !bytes.Equal(body, e.results.get(spec.Model).Job) {
		e.updateResult(spec.Model, func(w *savedResult) { w.Job = body })
	}
}

// errYielded is the cause with which local training is cancelled when a round or a new release
// needs its memory.
var errYielded = errors.New("local training was cancelled to free memory for a round or a release")

// trainLocal trains a local model with the settings of the model's job, and evaluates it. It does
// nothing if the rows and settings have not changed since the last training.
func (e *Evaluator) trainLocal(ctx context.Context, name string) error {
	known, spec := e.results.get(name), &choirv1.JobSpec{}
	if err := proto.Unmarshal(known.Job, spec); err != nil {
		return err
	}
	job, err := jobspec.Parse(spec, nil)
	if err != nil {
		return err
	}
	// Reserve memory for training and for one predictor.
	need := footprint.Local(job.Algorithm) + footprint.Evaluation(job.Algorithm)/2
	short := e.Examples.CheckModel(need, 0)
	if short != nil {
		need = 0
	}
	ctx, yield := context.WithCancelCause(ctx)
	defer yield(nil)
	done, err := e.Claim(ctx, need, func() { yield(errYielded) })
	if err != nil {
		return err
	}
	defer done()
	rows, err := e.RowsFor(job.Schema, known.Basis)
	if err != nil {
		return err
	}
	defer rows.Close()
	ctx, stop := rows.Watch(ctx)
	defer stop()
	from, err := digestOf(&job, spec, rows)
	if err != nil || from == known.TrainingDigest {
		return err
	}
	var local *model.Model
	var metric *float64
	if err = short; err == nil {
		local, metric, err = TrainLocal(ctx, &job, spec, rows, e.Pauser(ctx))
	}
	if stopped := cmp.Or(rows.Err(), context.Cause(ctx)); stopped != nil {
		return stopped
	}
	release, _ := e.Server.Model(name)
	e.NotifyChange(release)
	saved := e.saveLocal(name, local, rows.Snapshot())
	e.updateResult(name, func(w *savedResult) {
		w.TrainingDigest, w.Local, w.TooLarge = from, metric, !saved
	})
	e.Log.Info("trained a local model", "model", name)
	return err
}

// Claim reserves memory for a background task, such as training a local model. The `yield` callback
// is called when other work needs that memory (see examples.Pool.Claim). Only one background task
// runs at a time, because two tasks that kept interrupting each other might never finish.
func (e *Evaluator) Claim(ctx context.Context, bytes int64, yield func()) (done func(), _ error) {
	select {
	case e.backgroundSlot <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	end, err := e.Examples.Claim(ctx, bytes, yield)
	if err != nil {
		<-e.backgroundSlot
		return nil, err
	}
	return func() {
		end()
		<-e.backgroundSlot
	}, nil
}

// busyPollInterval is how often a paused background task checks whether a round still needs the
// processor.
const busyPollInterval = 20 * time.Millisecond

// Pauser returns a function for background tasks to call before each step. The function blocks to
// give priority to rounds and predictions.
func (e *Evaluator) Pauser(ctx context.Context) func() {
	predictions := e.Server.Pauser()
	return func() {
		for e.IsBusy() && pause.For(ctx, busyPollInterval) == nil {
		}
		predictions()
	}
}

// digestOf returns a digest of the rows and settings that determine a local model.
func digestOf(job *jobspec.Job, spec *choirv1.JobSpec, rows *examples.Reader) (string, error) {
	h := sha256.New()
	fmt.Fprintf(h, "%x %+v %+v %d", job.Schema.Digest(), job.Network.Spec(), job.Local, job.Batch)
	length := standalone.ForJob(job.Algorithm, spec.Rounds, jobspec.StopRule(spec))
	fmt.Fprintf(h, " %d %+v", length.Passes, length.Stop)
	err := rows.Digest(h)
	return hex.EncodeToString(h.Sum(nil)), err
}
