package compare

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"choir.example/internal/baseline"
	"choir.example/internal/capability"
	"choir.example/internal/job/footprint"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/pause"
	"choir.example/model"
	"choir.example/model/data"
	"choir.example/node/inference"
	"choir.example/node/internal/examples"
	"choir.example/node/internal/lowpriority"
	"choir.example/node/internal/schedule"
	"choir.example/node/store"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// Evaluator measures models on the node's own validation rows: a new release before it is served,
// and afterwards a model that the node trains alone. Nothing of this leaves the machine.
//
// Fill in the exported fields, then call Open. It is safe for concurrent use.
type Evaluator struct {
	ServeWorse bool // let releases pass that do worse than the one in use
	TrainAlone bool // remember jobs, for Run

	Server   *inference.Server // has the releases in use; only CheckWorse and Run need it
	Tables   *store.Tables
	Examples *examples.Pool
	IsBusy   func() bool // reports whether a round needs the processor
	Log      *slog.Logger

	results *results
}

// Open reads what was measured before.
func (e *Evaluator) Open(dir string, box *seal.Box) { e.results = openResults(dir, box, e.Log) }

// Results returns what is known about models that were measured or refused, sorted by name.
func (e *Evaluator) Results() []Result { return e.results.all() }

// Refused returns the newest release of a model that did worse here, nil if there is none.
func (e *Evaluator) Refused(model string) *RefusedRelease { return e.results.of(model).Refused }

// ForgetRefused forgets that a release of a model did worse.
func (e *Evaluator) ForgetRefused(model string) {
	if e.Refused(model) != nil {
		e.change(model, func(w *savedResult) { w.Refused = nil })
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
	if e.results.of(model).Largest != size {
		e.change(model, func(w *savedResult) { w.Largest = size })
	}
}

const (
	compareLook  = 5 * time.Second  // how often to check for a release that was not compared yet
	compareAgain = 10 * time.Minute // pause after an error
	roundLook    = 20 * time.Millisecond
)

// CheckWorse refuses a release that does clearly worse here than the one in use, unless the owner
// wants it.
func (e *Evaluator) CheckWorse(m *model.Model, version uint64) error {
	var why string
	lowpriority.Run(func() { why = e.whyWorse(m) })
	if why == "" {
		return nil
	}
	if e.ServeWorse {
		e.Log.Warn("serving a release that does worse here, because serve_worse is true", "model",
			m.Name, "version", version, "reason", why)
		return nil
	}
	why += "; serve_worse: true in the node's configuration serves it all the same"
	e.change(m.Name, func(w *savedResult) { w.Refused = &RefusedRelease{version, why} })
	return errors.New(why)
}

// whyWorse says how much worse a model does than the one in use. It is empty if the model does not
// do clearly worse, or the node has too few rows to tell.
func (e *Evaluator) whyWorse(m *model.Model) string {
	old, version := e.Server.Model(m.Name)
	if old == nil {
		return ""
	}
	before, now, err := e.measureBoth(old, m)
	for tries := 1; errors.Is(err, store.ErrErased) && tries < examples.ErasureTries; tries++ {
		before, now, err = e.measureBoth(old, m)
	}
	if err != nil || !now.ClearlyWorse(before) { // the status names damage
		return ""
	}
	return fmt.Sprintf("its %s on this node's validation rows is %s, that of release %d in use is %s",
		now.Figure().Title, FormatMetric(*now.Value()), version, FormatMetric(*before.Value()))
}

// measureBoth measures two models on one snapshot of the validation rows.
func (e *Evaluator) measureBoth(old, m *model.Model) (before, now Measured, err error) {
	rows, err := e.rowsFor(m.Schema)
	if err != nil {
		return before, now, err
	}
	defer rows.Close()
	oldRows, err := rows.As(old.Schema)
	if err == nil {
		before, err = measure(old, e.Server.Predictor(old), oldRows)
	}
	if err == nil {
		now, err = Measure(m, rows)
	}
	return before, now, err
}

// rowsFor returns the rows that a model of a schema takes, as many as a round uses.
func (e *Evaluator) rowsFor(schema *data.Schema) (*examples.Reader, error) {
	table, err := e.Tables.For(schema)
	if err != nil {
		return nil, err
	}
	return e.Examples.Aside(table, schema)
}

// change saves what the node found out about a model.
func (e *Evaluator) change(model string, how func(*savedResult)) {
	if err := e.results.change(model, how); err != nil {
		e.Log.Warn("what was measured is not saved", "model", model, "error", err)
	}
}

// KeepJob remembers the job that trains a model, to train one alone by it.
func (e *Evaluator) KeepJob(spec *choirv1.JobSpec, declared jobspec.Declared) {
	if !e.TrainAlone || len(spec.Schema) == 0 || !jobspec.Publishes(spec) ||
		spec.Rounds == 0 || declared.Check(capability.Part{Needs: capability.Native}) != nil {
		return // only others know how such a model is trained
	}
	body, err := proto.MarshalOptions{Deterministic: true}.Marshal(spec)
	if err == nil && !bytes.Equal(body, e.results.of(spec.Model).Job) {
		e.change(spec.Model, func(w *savedResult) { w.Job = body })
	}
}

// Run compares each new release with a model that it trains alone, until ctx ends. It works only
// when the schedule lets the node train.
func (e *Evaluator) Run(ctx context.Context, when *schedule.Schedule) {
	for ctx.Err() == nil {
		wait := compareLook
		for _, used := range e.Server.InUse() {
			err := when.UntilPause(ctx, func(ctx context.Context) (err error) {
				if e.comparable(used) && when.Rests() == "" {
					lowpriority.Run(func() { err = e.compareAlone(ctx, used.Name) })
				}
				return err
			})
			if err != nil && ctx.Err() == nil && !errors.Is(err, store.ErrErased) &&
				!errors.Is(err, schedule.ErrPaused) {
				e.Log.Warn("release not compared with a model trained alone", "model", used.Name,
					"version", used.Version, "error", err)
				wait = compareAgain
			}
		}
		_ = pause.For(ctx, wait) // ctx ends the loop
	}
}

// comparable reports whether a release was not compared yet and has rows to be compared on.
func (e *Evaluator) comparable(used inference.ModelInUse) bool {
	m, _ := e.Server.Model(used.Name)
	if m == nil || e.results.of(used.Name).isDone(used.Version) {
		return false
	}
	table, err := e.Tables.For(m.Schema)
	if err != nil || store.Misfit(table.Schema(), m.Schema) != "" {
		return false
	}
	rows, err := table.Count(store.Validation)
	return err == nil && rows > 0
}

// compareAlone measures the release in use, and a model that the node trains on its own rows.
func (e *Evaluator) compareAlone(ctx context.Context, name string) error {
	m, version := e.Server.Model(name)
	rows, err := e.rowsFor(m.Schema)
	if err != nil {
		return err
	}
	federated, err := measure(m, e.Server.Predictor(m), rows)
	rows.Close()
	if err != nil {
		return err
	}
	e.change(name, func(w *savedResult) {
		w.Metric, w.Release, w.Federated = federated.Figure().Title, version, federated.Value()
	})
	if e.results.of(name).Job != nil {
		err = e.trainAlone(ctx, name)
	}
	if errors.Is(err, errYielded) {
		return nil // the next look begins again
	}
	if ctx.Err() == nil && !errors.Is(err, store.ErrErased) {
		e.change(name, func(w *savedResult) { w.Done = version })
	}
	return err
}

// errYielded ends training alone when a round or a release needs its memory.
var errYielded = errors.New("other work needs the memory")

// trainAlone trains a model on the node's own rows by the model's job, and measures it. It does so
// once for the same rows and settings.
func (e *Evaluator) trainAlone(ctx context.Context, name string) error {
	known, spec := e.results.of(name), &choirv1.JobSpec{}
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
	done, err := e.Examples.Claim(ctx, need, func() { yield(errYielded) })
	if err != nil {
		return err
	}
	defer done()
	rows, err := e.rowsFor(job.Schema)
	if err != nil {
		return err
	}
	defer rows.Close()
	ctx, stop := rows.Watch(ctx)
	defer stop()
	from, err := digestOf(&job, spec, rows)
	if err != nil || from == known.Trained {
		return err
	}
	var alone *float64
	if err = short; err == nil {
		alone, err = Alone(ctx, &job, spec, rows, e.aside(ctx))
	}
	if stopped := cmp.Or(rows.Err(), context.Cause(ctx)); stopped != nil {
		return stopped
	}
	e.change(name, func(w *savedResult) { w.Trained, w.Alone = from, alone })
	e.Log.Info("trained a model alone", "model", name)
	return err
}

// aside returns a function that training alone calls before each step. It lets rounds and
// predictions go first.
func (e *Evaluator) aside(ctx context.Context) func() {
	predictions := e.Server.Pauser()
	return func() {
		for e.IsBusy() && pause.For(ctx, roundLook) == nil {
		}
		predictions()
	}
}

// digestOf identifies what a model that is trained alone follows from.
func digestOf(job *jobspec.Job, spec *choirv1.JobSpec, rows *examples.Reader) (string, error) {
	h := sha256.New()
	fmt.Fprintf(h, "%x %+v %+v %d", job.Schema.Digest(), job.Network.Spec(), job.Local, job.Batch)
	length := baseline.ForJob(job.Algorithm, spec.Rounds, jobspec.Stop(spec))
	fmt.Fprintf(h, " %d %+v", length.Passes, length.Stop)
	err := rows.Digest(h)
	return hex.EncodeToString(h.Sum(nil)), err
}
