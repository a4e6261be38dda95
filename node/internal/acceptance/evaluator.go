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
	"choir.example/node/inference"
	"choir.example/node/internal/examples"
	"choir.example/node/store"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// Evaluator measures models on the node's newest validation rows: a new release before it is
// served, and afterwards a model that the node trains alone. Nothing of this leaves the machine.
//
// Fill in the exported fields, then call Open. It is safe for concurrent use.
type Evaluator struct {
	ServeWorse bool // let releases pass that do worse than the one in use
	TrainLocal bool // remember jobs, for Run

	Server   *inference.Server // has the releases in use; only CheckWorse and Run need it
	Tables   *store.Tables
	Examples *examples.Pool
	IsBusy   func() bool // reports whether a round needs the processor
	Log      *slog.Logger
	// returns the personal model of a release in use, or nil; may be nil
	Personal func(release *model.Model) *personal.Model
	// is called before a release is served, and before a model that belongs to it is replaced; may
	// be nil
	BeforeChange func(release *model.Model)

	results        *results
	local          *localModels
	backgroundSlot chan struct{} // holds one element during work beside rounds
}

// Open reads what was measured before.
func (e *Evaluator) Open(dir string, box *seal.Box) {
	e.results, e.backgroundSlot = openResults(dir, box, e.Log), make(chan struct{}, 1)
	e.local = &localModels{dir: dir, byName: map[string]localModel{}}
}

// NotifyChange announces that the release in use, or a model that belongs to it, is about to
// change.
func (e *Evaluator) NotifyChange(release *model.Model) {
	if e.BeforeChange != nil && release != nil {
		e.BeforeChange(release)
	}
}

// Results returns what is known about models that were measured or refused, sorted by name.
func (e *Evaluator) Results() []Result {
	all := e.results.all()
	for i := range all {
		var m *model.Model
		if e.Server != nil {
			m, _ = e.Server.Model(all[i].Model)
		}
		if m == nil || e.PersonalModel(m) == nil {
			all[i].Personal = nil // that model does not answer, and may be gone
		}
		if m != nil && e.TableOf(m) == nil { // it was dropped
			all[i].Federated, all[i].Local = nil, nil
		}
	}
	return slices.DeleteFunc(all, Result.isEmpty)
}

// Refused returns the newest release of a model that did worse here, nil if there is none.
func (e *Evaluator) Refused(model string) *RefusedRelease { return e.results.get(model).Refused }

// ForgetRefused forgets that a release of a model did worse.
func (e *Evaluator) ForgetRefused(model string) {
	if e.Refused(model) != nil {
		e.updateResult(model, func(w *savedResult) { w.Refused = nil })
	}
}

// Size is the memory of a release in bytes.
type Size struct {
	Served  int64 `json:"served"`
	Loading int64 `json:"loading"` // at the peak, from the download to the swap
}

// Largest returns the size of the largest release of each model that the node may be serving, if
// its protected rows chose among several.
func (e *Evaluator) Largest() map[string]Size { return e.results.largest() }

// SetLargest sets what Largest returns for a model; the zero Size removes it.
func (e *Evaluator) SetLargest(model string, size Size) {
	if e.results.get(model).Largest != size {
		e.updateResult(model, func(w *savedResult) { w.Largest = size })
	}
}

// RecordServing records the basis of the release that is about to be served, and whether the node
// has rows to evaluate it on.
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

// Basis returns that of the release in use of a model.
func (e *Evaluator) Basis(model string) Basis { return e.results.get(model).Basis }

// RefusedBasis returns the basis of the release that Refused names.
func (e *Evaluator) RefusedBasis(model string) Basis { return e.results.get(model).RefusedBasis }

// ErrWorse is wrapped by the error of CheckWorse.
var ErrWorse = errors.New("the release does worse than the one in use")

// CheckWorse refuses a release that does clearly worse here than the one in use, unless the owner
// wants it. A refusal stands until rows show that it no longer holds.
func (e *Evaluator) CheckWorse(m *model.Model, version uint64, b Basis) error {
	var why string
	var measured bool
	was, margin := e.Refused(m.Name), float64(minZScore)
	again := was != nil && was.Release == version
	if was != nil {
		margin = refusedZScore
	}
	lowpriority.Run(func() { why, measured = e.whyWorse(m, b, margin) })
	if why == "" && again && !measured && !e.ServeWorse {
		return usererr.WithKind(errors.New(was.Reason), ErrWorse)
	}
	if why == "" {
		return nil
	}
	if e.ServeWorse {
		e.Log.Warn("serving a release that does worse here, because serve_worse is true", "model",
			m.Name, "version", version, "reason", why)
		return nil
	}
	why += "; serve_worse: true in the node's configuration serves it all the same"
	refused := RefusedRelease{version, why}
	if was == nil || *was != refused {
		e.updateResult(m.Name, func(w *savedResult) { w.Refused, w.RefusedBasis = &refused, b })
	}
	return usererr.WithKind(errors.New(why), ErrWorse)
}

// whyWorse says how much worse a model does than the one in use. It is empty unless that is so many
// standard errors. conclusive is false if the node cannot read its rows, or has too few. After a
// change that is conclusive, too: the rows behind an earlier refusal no longer count.
func (e *Evaluator) whyWorse(
	m *model.Model, b Basis, margin float64,
) (why string, conclusive bool) {
	old, version := e.Server.Model(m.Name)
	inUse := e.results.get(m.Name).Basis
	if old == nil || b.ReplacesPlain && !inUse.ReplacesPlain {
		return "", true
	}
	b.Private = b.Private || inUse.Private
	which := "validation"
	if !b.Validation.All() {
		which = "newest validation"
	}
	for range examples.MaxErasureRetries {
		rows, err := e.RowsFor(m.Schema, b)
		if err != nil { // it has no table for the model
			return "", false
		}
		before, now, err := measureBoth(old, e.Server.Predictor(old), m, rows)
		if title, was, is, worse := now.clearlyWorse(before, margin); worse && err == nil {
			isText, wasText := format.MetricPair(is, was)
			why = fmt.Sprintf("its %s on this node's %s rows is %s, that of release %d in use is %s%s",
				title, which, isText, version, wasText, b.ageNote(rows))
		}
		rows.Close()
		if err == nil {
			return why, len(now.losses) >= minRows || b.FollowsDrift()
		}
		if !errors.Is(err, store.ErrErased) {
			e.Log.Warn("release not compared with the one in use", "model", m.Name, "error", err)
			break
		}
	}
	return "", false
}

// RowsFor returns the rows that a model of a schema takes, as many as a round uses.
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

// updateResult saves what the node found out about a model.
func (e *Evaluator) updateResult(model string, how func(*savedResult)) {
	if err := e.results.update(model, how); err != nil {
		e.Log.Warn("what was measured is not saved", "model", model, "error", err)
	}
}

// RememberJob remembers the job that trains a model, to train one alone by it.
func (e *Evaluator) RememberJob(spec *choirv1.JobSpec, declared jobspec.Declared) {
	if !e.TrainLocal || len(spec.Schema) == 0 || !jobspec.Publishes(spec) ||
		spec.Rounds == 0 || declared.Check(capability.Part{Needs: capability.Native}) != nil {
		return // only others know how such a model is trained
	}
	body, err := proto.MarshalOptions{Deterministic: true}.Marshal(spec)
	if err == nil && !bytes.Equal(body, e.results.get(spec.Model).Job) {
		e.updateResult(spec.Model, func(w *savedResult) { w.Job = body })
	}
}

// errYielded ends training alone when a round or a release needs its memory.
var errYielded = errors.New("other work needs the memory")

// trainLocal trains a model on the node's own rows by the model's job, and measures it. It does so
// once for the same rows and settings.
func (e *Evaluator) trainLocal(ctx context.Context, name string) error {
	known, spec := e.results.get(name), &choirv1.JobSpec{}
	if err := proto.Unmarshal(known.Job, spec); err != nil {
		return err
	}
	job, err := jobspec.Parse(spec, nil)
	if err != nil {
		return err
	}
	need := footprint.Node(job.Algorithm, 1) + footprint.Evaluation(job.Algorithm)/2 // a predictor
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
	e.Log.Info("trained a model alone", "model", name)
	return err
}

// Claim is that of the pool for work beside rounds. Such work takes turns, because two claims that
// give way to each other might never end.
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

// busyPollInterval is how often training alone looks whether a round still needs the processor.
const busyPollInterval = 20 * time.Millisecond

// Pauser returns a function that work beside rounds calls before each step. It lets rounds and
// predictions go first.
func (e *Evaluator) Pauser(ctx context.Context) func() {
	predictions := e.Server.Pauser()
	return func() {
		for e.IsBusy() && pause.For(ctx, busyPollInterval) == nil {
		}
		predictions()
	}
}

// digestOf identifies what a model that is trained alone follows from.
func digestOf(job *jobspec.Job, spec *choirv1.JobSpec, rows *examples.Reader) (string, error) {
	h := sha256.New()
	fmt.Fprintf(h, "%x %+v %+v %d", job.Schema.Digest(), job.Network.Spec(), job.Local, job.Batch)
	length := standalone.ForJob(job.Algorithm, spec.Rounds, jobspec.StopRule(spec))
	fmt.Fprintf(h, " %d %+v", length.Passes, length.Stop)
	err := rows.Digest(h)
	return hex.EncodeToString(h.Sum(nil)), err
}
