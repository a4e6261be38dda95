// Package training computes a node's updates from its own data for statistics, training and
// evaluation rounds.
//
//	t := training.NewTask(task)
//	err := trainer.Work(ctx, t, func(u *fedavg.Update, e updatecodec.Encoding) error { … })
//
// Each job has a guard and a backend. The guard determines what may be derived from the rows: exact
// values, or noised values that have been charged to the privacy ledger. The backend runs the
// model, using either choir's built-in code or the node owner's trainer program. The package
// fetches blobs through a callback and sends nothing itself.
package training

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/eval/review"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/protect"
	"choir.example/internal/job/updatecodec"
	"choir.example/internal/platform/memory"
	"choir.example/node/internal/budget"
	"choir.example/node/internal/columncheck"
	"choir.example/node/internal/encodercache"
	"choir.example/node/internal/examples"
	"choir.example/node/internal/masking"
	"choir.example/node/internal/policy"
	"choir.example/node/internal/silence"
	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// Trainer runs tasks on the node's own data. It caches features and buffers between rounds. Set the
// exported fields before use. Only one goroutine at a time may call Check, Work or RequirementsOf.
type Trainer struct {
	Name    string // the node's name; combined with the round's seed to derive the node's seeds
	Key     ed25519.PublicKey
	Policy  policy.Rules
	Consent Consent
	Log     *slog.Logger     // may be nil
	Now     func() time.Time // the node's clock; if nil, the machine's clock is used

	// Personalise is the node owner's setting, or nil to follow each job's.
	Personalise *bool
	// CardSecret keys the rounding of masked scorecards. It never leaves the node.
	CardSecret [32]byte

	Tables        *store.Tables
	Examples      *examples.Pool
	Ledger        *budget.Ledger
	StrategyState *StrategyState
	Programs      Programs
	Runs          TrainerRuns
	// Columns monitors how well the node's columns match its jobs. It may be nil.
	Columns  *columncheck.Watch
	Encoders *encodercache.Cache // Encoders holds the pretrained text encoders. It may be nil.
	// Records holds the node's persistent records of masked rounds. It may be nil.
	Records *masking.Records
	// Silence records which tables are in masked sums. It may be nil.
	Silence *silence.Record
	// Sessions holds the masked rounds in progress. Their updates are still in memory, so they
	// reduce the memory that is available for a new task. Sessions may be nil.
	Sessions *masking.Sessions

	// Fetch returns the blob with the given id. The blob is needed by one of the job's tasks.
	Fetch func(ctx context.Context, id []byte, job *jobspec.Job) ([]byte, error)
	// IsKept reports whether the fetcher keeps a blob for the next round, so that it must not be
	// overwritten. It may be nil.
	IsKept func(body []byte) bool
	// Pause is called before each training step, to give predictions priority. It may be nil.
	Pause func()
	Rand  protect.RandSource
	// Algorithm, if not nil, builds the training algorithm in place of the one that the job
	// specifies.
	Algorithm jobspec.Builder
	// Host provides the training workspace. If it is nil, the Trainer uses a workspace of its own.
	Host Host
	// Tensors is set in a simulation, where Host supplies the training examples. Otherwise it is
	// nil.
	Tensors Tensors
	// EpochClock is used to time epochs, so that a slow node can train fewer of them. If it is nil,
	// the node trains all epochs regardless of the round's deadline.
	EpochClock func() time.Time

	// metricsAllowed is true if the privacy officers allow nodes to send metrics about their rows.
	metricsAllowed atomic.Bool
	// unusedSince says since when each file of saved code has been unused. Only PruneCode uses it.
	unusedSince map[string]time.Time

	busy       atomic.Bool // true while an update is being computed
	epochTimes epochTimes
	lastJob    *ParsedJob // job of the last task
	runner     runner     // holds the current task's model; may be nil
	// file is the content of the current external model's file. The decoded model points into this
	// buffer. It is nil if the task may not overwrite the buffer; see IsKept.
	file    []byte
	ownSlot Slot
	slot    *Slot // training workspace of the current task
	// cache holds data that training derives from a simulated node's examples and reuses between
	// rounds.
	cache fedavg.Cache
	rows  *examples.Reader // rows of the current task; nil if its job has no schema
	// source is the snapshot of the table from which the current update was computed. It is cleared
	// when Work returns.
	source *store.Snapshot
	// weightRows is the number of training rows in the current task's table, or 0 if they were not
	// counted. It determines the weight of a masked update.
	weightRows int64
	unused     masking.RowRange // see UnusedRows
}

// IsBusy reports whether the trainer is computing an update. It is safe for concurrent use.
func (w *Trainer) IsBusy() bool { return w.busy.Load() }

// Source returns the snapshot from which the current update was computed. It is valid only during
// Work's callback, and is nil for a job without a schema.
func (w *Trainer) Source() *store.Snapshot { return w.source }

// ParsedJob is a job with its compiled model. Consecutive tasks of the same job share a ParsedJob.
type ParsedJob struct {
	jobspec.Job
	key  string // cache key; equal for identical jobs
	spec *Spec
}

// parseJob parses a job, or returns the cached result if the job is the same as in the last call.
func (w *Trainer) parseJob(job *Spec) (*ParsedJob, error) {
	spec, err := proto.MarshalOptions{Deterministic: true}.Marshal(job.JobSpec)
	if err != nil {
		return nil, err
	}
	spec = binary.BigEndian.AppendUint64(spec, job.began)
	if w.lastJob != nil && w.lastJob.key == string(spec) &&
		proto.Equal(w.lastJob.spec.statuses, job.statuses) {
		return w.lastJob, nil
	}
	s := &ParsedJob{key: string(spec), spec: job}
	if s.Job, err = jobspec.Parse(job.JobSpec, w.Algorithm); err != nil {
		return nil, err
	}
	s.Job = s.Since(job.began)
	w.lastJob, w.cache = s, fedavg.Cache{}
	return s, nil
}

// Work computes the update for a task, and passes the update and the round's encoding to the
// callback. The update is valid until the callback returns.
func (w *Trainer) Work(
	ctx context.Context, t Task, use func(*fedavg.Update, updatecodec.Encoding) error,
) error {
	s, err := w.Check(t)
	if err != nil {
		return err
	}
	host := cmp.Or[Host](w.Host, localHost{&w.ownSlot})
	if w.slot, err = host.Take(ctx); err != nil {
		return err
	}
	leave := sync.OnceFunc(func() {
		host.Return()
		w.slot = nil
	})
	defer func() {
		w.closeRunner()
		leave()
		w.source, w.weightRows, w.file, w.unused = nil, 0, nil, masking.RowRange{}
	}()
	if t.Kind != choirv1.RoundKind_ROUND_KIND_TRAIN {
		w.slot.last = lastModel{}
	}
	var u *fedavg.Update
	w.busy.Store(true)
	bounded, cancel := s.spec.backend.withDeadline(ctx, t.Task)
	defer cancel()
	host.Run(func() { u, err = w.compute(bounded, t.Task, s) })
	w.busy.Store(false)
	w.dropBuffers(s)
	if substitute := host.Computed(t.Task, u, err); substitute != nil {
		leave()
		u, err = substitute(ctx)
	}
	if err != nil {
		return err
	}
	shape := s.ForTask(t.Task).ShapeOf(t.Kind, t.Key.GetRound(), len(t.Candidates))
	if err := use(u, updatecodec.Of(shape)); err != nil {
		return fmt.Errorf("round %d of job %s: %w", t.Key.GetRound(), t.Job.Name, err)
	}
	if w.Host == nil && t.Kind == choirv1.RoundKind_ROUND_KIND_TRAIN && !s.Masks().On {
		// Recycle the model file's buffer, which the update also uses. This is safe only without
		// secure aggregation, because a masked round still needs the update after this point.
		memory.Reuse(w.file)
	}
	return nil
}

// dropBuffers frees the training buffers after a task if the model is large. The computed update
// stays valid, because it does not point into these buffers.
func (w *Trainer) dropBuffers(s *ParsedJob) {
	if s.Query != nil {
		return
	}
	if bytes := 4 * s.Network.Size(); bytes >= memory.LargeBytes && w.slot == &w.ownSlot {
		w.ownSlot.client = nil
		memory.Release(bytes)
	}
}

// compute computes a task's update.
func (w *Trainer) compute(
	ctx context.Context, t *choirv1.Task, s *ParsedJob,
) (u *fedavg.Update, err error) {
	if s.Query != nil {
		return w.runQuery(ctx, s)
	}
	if err := s.spec.backend.prepare(ctx, w, t, s); err != nil {
		return nil, err
	}
	if s.Schema == nil {
		return s.spec.guard.compute(ctx, w, t, s)
	}
	if s.Declared.Central() {
		return w.contribute(ctx, t, s)
	}
	return w.computeFromRows(ctx, t, s, s.spec.guard)
}

// computeFromRows computes an update from one snapshot of the job's table. If rows are erased or
// expire while it runs, it starts again without them.
func (w *Trainer) computeFromRows(
	ctx context.Context, t *choirv1.Task, s *ParsedJob, g guard,
) (u *fedavg.Update, err error) {
	for range examples.MaxErasureRetries {
		if u, err = w.computeOnce(ctx, t, s, g); !errors.Is(err, store.ErrErased) {
			break
		}
	}
	return u, refusalOf(err)
}

func (w *Trainer) computeOnce(
	ctx context.Context, t *choirv1.Task, s *ParsedJob, g guard,
) (*fedavg.Update, error) {
	table, err := w.table(s.Schema)
	if err != nil {
		return nil, err
	}
	if err := w.encodeTexts(ctx, t, s, table); err != nil {
		return nil, err
	}
	rows, err := w.Examples.Round(table, s.Schema)
	if err != nil {
		return nil, err
	}
	ctx, stop := rows.Watch(ctx)
	defer func() {
		stop()
		rows.Close()
		w.rows = nil
	}()
	w.rows, w.source = rows, rows.Snapshot()
	if err := w.countWeightRows(t, s); err != nil {
		return nil, err
	}
	if s.Declared.Devices {
		rows.Limit(store.Validation, min(rows.MaxEvaluated(), maxDeviceEvaluation))
	}
	if err := w.applyWindows(t, s); err != nil {
		return nil, err
	}
	if err := w.selectUnusedRows(t, s); err != nil {
		return nil, err
	}
	u, err := g.compute(ctx, w, t, s)
	if erased := rows.Err(); erased != nil {
		return nil, erased
	}
	return u, err
}

// minEvalRows is the minimum number of validation rows to read when a task evaluates only recent
// rows. With fewer rows, a node could almost never detect that one model is worse than another. A
// higher minimum would force small nodes to use old rows, possibly from long before a concept
// drift.
const minEvalRows = 5

// applyWindows restricts a task to the recent rows in its training window and its evaluation
// window. The training window is widened if it has fewer rows than the job's minimum_examples
// setting. An earlier check has confirmed that the whole table has enough rows.
//
// Private jobs ignore both windows, because one row must not affect which other rows are read. If
// the job is masked or the rows are protected, the windows' boundaries are rounded. The rounding
// ensures that no choice of windows can isolate a single row.
func (w *Trainer) applyWindows(t *choirv1.Task, s *ParsedJob) error {
	train, evalWindow := review.WindowOf(t.TrainWindow), review.WindowOf(t.JudgeWindow)
	if err := cmp.Or(train.Check(), evalWindow.Check()); err != nil {
		return fmt.Errorf("job %s: %w", t.Job.Name, err)
	}
	if s.spec.IsPrivate() {
		return nil
	}
	if s.Masks().On || w.ProtectsRows(s.Schema) {
		w.rows.Coarse()
		train, evalWindow = train.Coarse(), evalWindow.Coarse()
	}
	w.rows.SetWindows(w.boundWindows(t, s, train, evalWindow))
	w.rows.NewSince(evalWindow.At)
	w.rows.SetMinRows(store.Train, minTrainRows(t, s))
	w.rows.SetMinRows(store.Validation, minEvalRows)
	if t.Backtest && t.Kind == choirv1.RoundKind_ROUND_KIND_EVALUATE {
		w.rows.HoldOut(examples.BacktestEvaluation)
	} else if t.Backtest {
		w.rows.HoldOut(examples.BacktestTraining)
	}
	return nil
}
