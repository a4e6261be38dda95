// Package training computes a node's updates from its own data: statistics, training and
// evaluations.
//
//	t := training.NewTask(task)
//	err := trainer.Work(ctx, t, func(u *fedavg.Update, e updatecodec.Encoding) error { … })
//
// A job's guard decides what may leave the rows: plain numbers, or noised ones that the ledger has
// paid for. Its backend runs the model: choir's own code, or the owner's trainer program. The
// package fetches blobs through a function, and sends nothing.
package training

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"encoding/binary"
	"errors"
	"fmt"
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
	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// Trainer works on tasks with the node's own data. It keeps features and buffers between rounds.
// Fill in the exported fields first. One goroutine at a time may call Check, Work and
// RequirementsOf.
type Trainer struct {
	Name    string // of the node; its random seeds derive from the round's seed and this name
	Key     ed25519.PublicKey
	Policy  policy.Rules
	Consent Consent
	Now     func() time.Time // the node's time; nil: the machine's

	Tables        *store.Tables
	Examples      *examples.Pool
	Ledger        *budget.Ledger
	StrategyState *StrategyState
	Programs      Programs
	Columns       *columncheck.Watch  // may be nil
	Encoders      *encodercache.Cache // may be nil
	Records       *masking.Records    // may be nil
	Sessions      *masking.Sessions   // their held updates take memory; may be nil

	// Fetch returns a blob that a task of a job names.
	Fetch func(ctx context.Context, id []byte, job *jobspec.Job) ([]byte, error)
	// called before each training step, to let predictions go first; may be nil
	Pause     func()
	Rand      protect.RandSource
	Algorithm jobspec.Builder // nil: use the job's algorithm
	Host      Host            // nil: the trainer has the machine to itself
	Tensors   Tensors         // nil if the host's slots bring no examples
	// EpochClock times epochs, so that a slow node trains fewer. If it is nil, time does not count.
	EpochClock func() time.Time

	metricsAllowed atomic.Bool // see AllowMetrics

	busy       atomic.Bool // works on a task now
	epochTimes epochTimes
	lastJob    *ParsedJob // job of the last task
	runner     runner     // has the model of the present task; may be nil
	file       []byte     // whose memory that model shares, if it is external
	ownSlot    Slot
	slot       *Slot            // of the present task
	cache      fedavg.Cache     // of the slot's examples
	rows       *examples.Reader // of the present task; nil if its job has no schema
	source     *store.Snapshot  // that its update came from, until use returns
	weightRows int64            // training rows of that source in a masked job; 0 if unknown
}

// IsBusy reports whether the trainer computes now. It is safe for concurrent use.
func (w *Trainer) IsBusy() bool { return w.busy.Load() }

// Source returns the rows that an update came from, while Work's use runs. It is nil for a job
// without a schema.
func (w *Trainer) Source() *store.Snapshot { return w.source }

// ParsedJob is a job with its compiled model. Tasks of the same job share one.
type ParsedJob struct {
	jobspec.Job
	key  string // equal for equal jobs
	spec *Spec
}

// parseJob parses a job unless it is the same as before.
func (w *Trainer) parseJob(job *Spec) (*ParsedJob, error) {
	spec, err := proto.MarshalOptions{Deterministic: true}.Marshal(job.JobSpec)
	if err != nil {
		return nil, err
	}
	spec = binary.BigEndian.AppendUint64(spec, job.began)
	if w.lastJob != nil && w.lastJob.key == string(spec) {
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

// Work computes the update for a task and calls use with it and the round's encoding. The update is
// valid until use returns.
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
		w.source, w.weightRows, w.file = nil, 0, nil
	}()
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
	if err := use(u, updatecodec.Of(shape).ForProtocol(t.Protocol)); err != nil {
		return fmt.Errorf("round %d of job %s: %w", t.Key.GetRound(), t.Job.Name, err)
	}
	if w.Host == nil && t.Kind == choirv1.RoundKind_ROUND_KIND_TRAIN && !s.Masks().On {
		memory.Reuse(w.file) // it has the update, which only a masked round still needs
	}
	return nil
}

// dropBuffers frees what training a large model took. The update has memory of its own.
func (w *Trainer) dropBuffers(s *ParsedJob) {
	if s.Query != nil {
		return
	}
	if bytes := 4 * s.Network.Size(); bytes >= memory.LargeBytes && w.slot == &w.ownSlot {
		w.ownSlot.client = nil
		memory.Release(bytes)
	}
}

// compute makes a task's update from one snapshot of the job's table. If rows are erased or expire
// meanwhile, it starts again without them.
func (w *Trainer) compute(
	ctx context.Context, t *choirv1.Task, s *ParsedJob,
) (u *fedavg.Update, err error) {
	if s.Query != nil {
		return w.runQuery(ctx, s)
	}
	if s.Schema == nil {
		return s.spec.guard.compute(ctx, w, t, s)
	}
	for range examples.MaxErasureRetries {
		if u, err = w.computeOnce(ctx, t, s); !errors.Is(err, store.ErrErased) {
			break
		}
	}
	return u, refusalOf(err)
}

func (w *Trainer) computeOnce(
	ctx context.Context, t *choirv1.Task, s *ParsedJob,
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
	if err := w.applyWindows(t, s); err != nil {
		return nil, err
	}
	u, err := s.spec.guard.compute(ctx, w, t, s)
	if erased := rows.Err(); erased != nil {
		return nil, erased
	}
	return u, err
}

// minEvalRows is the fewest validation rows in a window. On fewer, a node could hardly ever call a
// model worse. More would have small nodes judge by rows from long before a change.
const minEvalRows = 5

// applyWindows applies a task's windows. They hold the job's minimum_examples, which the table has.
// In a private job, one row must not decide which others are read. Where rows are to stay hidden,
// no choice of windows may pick single ones.
func (w *Trainer) applyWindows(t *choirv1.Task, s *ParsedJob) error {
	train, evalWindow := review.WindowOf(t.TrainWindow), review.WindowOf(t.JudgeWindow)
	if err := cmp.Or(train.Check(), evalWindow.Check()); err != nil {
		return fmt.Errorf("job %s: %w", t.Job.Name, err)
	}
	if s.spec.IsPrivate() {
		return nil
	}
	if s.Masks().On || w.ProtectsRows() {
		w.rows.Coarse()
		train, evalWindow = train.Coarse(), evalWindow.Coarse()
	}
	w.rows.SetWindows(w.boundWindows(t, s, train, evalWindow))
	w.rows.NewSince(evalWindow.At)
	w.rows.SetMinRows(store.Train, minTrainRows(t, s))
	w.rows.SetMinRows(store.Validation, minEvalRows)
	return nil
}
