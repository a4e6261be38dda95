// Package simulate runs federated learning experiments in one process. An [Experiment] specifies a
// data set, how it is partitioned among nodes, the training strategy, an optional robust rule, and
// the behaviour of the fleet. [Run] runs it and returns a [Result], which is determined by the
// experiment and its seed. The choir simulate command is built on this package.
//
// An experiment runs at one of two fidelities. [Math] calls the training and aggregation code
// directly, and [System] runs real nodes and coordinators. Both produce the same models.
//
//	x := simulate.Experiment{Data: simulate.DataSettings{Name: "shoppers"}, Rounds: 20}
//	result, err := simulate.Run(ctx, x, simulate.RunConfig{Seed: 1})
//
// Package simulate/federation starts in-process federations, and package demo implements
// choir demo.
package simulate

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"io"
	"log/slog"
	"math"
	"runtime/debug"
	"strconv"
	"time"

	"choir.example/internal/encoding/blob"
	"choir.example/internal/encoding/raw"
	"choir.example/simulate/dataset"
)

// Fidelity selects how much of a real federation a run uses. Both fidelities produce the same model
// in each round, provided that they use the same CPU kernels.
type Fidelity string

// Values of Fidelity.
const (
	Math Fidelity = "math" // runs the algorithms without real coordinators or nodes
	// System runs real coordinators and nodes, with replication, encrypted updates and an audit
	// log.
	System Fidelity = "system"
)

// RunConfig configures one run of an experiment.
type RunConfig struct {
	Seed     uint64
	Fidelity Fidelity
	Workers  int             // number of nodes that train concurrently; 0 means one per core
	Loader   *dataset.Loader // loads data sets and may be shared between runs; nil means a new Loader
	Progress func(Point)     // called after each round, on Run's goroutine; may be nil

	// Model is an optional callback that receives the released model as a safetensors file. It is
	// not called if the run fails.
	Model func(file []byte) error

	// Stage is called on Run's goroutine before each setup stage, such as reading data, and before
	// the first round. It may be nil.
	Stage func(what string)

	// FirstWorker and TotalWorkers give the trainer processes of concurrent runs distinct indices.
	// This run's indices start at FirstWorker. Both may be 0 for a single run.
	FirstWorker, TotalWorkers int

	Coordinators int          // number of coordinators (System fidelity only); 0 means 1
	Log          *slog.Logger // logger for coordinators and nodes; nil discards their logs
	// Now is the wall clock for the certificates of coordinators and nodes. It must be safe for
	// concurrent use. If it is nil, time.Now is used.
	Now func() time.Time

	// Dir is the directory in which a run with the System fidelity stores its coordinators and
	// nodes. It must be new or empty, or contain the same run. In the last case, the run is resumed
	// even if Start is nil. Any other content is an error.
	//
	// Dir contains keys, so its files are readable only by their owner. The caller removes it after
	// the run. If Dir is "", the run uses a temporary directory and removes it afterwards.
	Dir string

	// Start is the snapshot to resume from. If it is nil, the run starts with the first round. To
	// resume with the System fidelity, Dir must contain the run's coordinators and nodes.
	Start *Snapshot
	// Keep is an optional callback that receives a snapshot after each round except the last. The
	// snapshot is valid only during the call. With the System fidelity, the callback is called only
	// if Dir is set.
	Keep func(*Snapshot) error
	// KeepLast is an optional callback that receives the snapshot from which a run with more rounds
	// can continue. If a run with a trainer or an external strategy fails, it receives the snapshot
	// of the last finished round instead. It is called at most once, and only with Keep and the Math
	// fidelity. The snapshot is valid only during the call.
	KeepLast func(*Snapshot) error
	// AllowChangedCode lets a run resume although the code of its trainer or strategy has changed.
	// Result.Notes then records the change.
	AllowChangedCode bool

	// Output returns the writer for the standard output and standard error of an external process,
	// such as "trainer-0" or "strategy". It is called on Run's goroutine, but different writers are
	// used concurrently. If Output is nil, the output is discarded.
	Output func(name string) io.Writer
}

// Point is the state of a run after a round. Accuracy and Loss are NaN if the round was not
// evaluated. Accuracy is also NaN if the run has none; see Result.LossOnly.
type Point struct {
	Round    int
	Accuracy float64
	Loss     float64
	AUC      *float64 // see Measured.AUC; nil if the round was not evaluated
	Digest   string
	Counted  int     // number of updates aggregated into the model
	Dropped  int     // sampled nodes that never responded or dropped out of a masked round
	Late     int     // sampled nodes that responded too late
	Skipped  string  // why the round produced no model; empty if it produced one
	Seconds  float64 // virtual clock time at the end of the round
	Sent     int64   // bytes of updates sent by nodes
	Received int64   // bytes of models sent to nodes

	Groups        int // number of secure aggregation groups formed
	GroupsCounted int // number of groups that were unmasked

	Saturated int64         // number of update coordinates that were clipped to compression.range
	Details   *RoundDetails // read-only; nil if the round has no further metrics or warnings
}

// Check returns the error that Run would return before the first round. It reads the data with
// cfg's loader.
func Check(x Experiment, cfg RunConfig) error {
	t, err := newTrial(x, cfg)
	if err == nil {
		err = t.checkStart()
	}
	if err != nil {
		return fmt.Errorf("experiment %s: %w", x.Name, err)
	}
	return nil
}

// Run runs an experiment with one seed. If the run fails after it has started, for example with
// model.ErrDiverged or a context error, Run returns the result of the completed rounds along with
// the error. Both fidelities diverge in the same round and with the same message.
func Run(ctx context.Context, x Experiment, cfg RunConfig) (*Result, error) {
	t, err := newTrial(x, cfg)
	if err == nil {
		err = t.recordInputs()
	}
	if err != nil {
		return nil, fmt.Errorf("experiment %s: %w", x.Name, err)
	}
	defer t.trainers.close()
	x.Data = t.exp.Data // with the default name
	t.start = time.Now()
	t.cfg.Stage("training")
	err = t.keepAfterFailure(t.runRounds(ctx))
	if err == nil {
		err = t.repeatLastEvaluation(ctx)
	}
	t.result.Version = moduleVersion(debug.ReadBuildInfo())
	if err != nil {
		t.result.recordDivergence(err)
		return t.timedResult(), fmt.Errorf("experiment %s: %w", x.Name, err)
	}
	r := t.timedResult()
	t.warnIfUnchanged()
	if t.resumedRound() < max(t.rounds, 1) {
		t.trainers.addMetricsTo(r)
	}
	var testOutputs []float32
	var served []NodeResult
	if t.hasTextLabel() {
		r.Figures = map[string]float64{"loss": r.Final.Loss}
		r.Chance = t.rounds > 0 && !t.hasPersonalLayers() && r.Final.Loss >= *r.BaselineLoss
	} else if !x.usesTrainerData() {
		r.Figures, testOutputs, err = t.finalMetrics(ctx)
		// With personal layers, no node uses the federated model as it is.
		r.Chance = t.rounds > 0 && !t.hasPersonalLayers() && t.atChanceLevel(r.Figures)
	}
	if r.Figures != nil {
		r.Decides = t.task().Figures()[0].Key
		served, err = t.addServedMetrics(ctx, r)
	} else if r.Final.Unmeasured {
		t.warn(unmeasuredNote)
	} else if r.LossOnly {
		if !r.Final.NoLoss {
			r.Figures = map[string]float64{"loss": r.Final.Loss}
			r.Decides = "loss"
		}
		if x.Target.Accuracy > 0 || len(x.Evaluation.RoundsTo) > 0 {
			t.warn("the evaluator reports no accuracy, so target and evaluation.rounds_to " +
				"have no effect")
		}
	}
	if err == nil {
		t.evaluateEveryNode(testOutputs, served)
	}
	t.recordPredictions()
	if err == nil {
		r.Privacy, err = t.privacy.spent()
	}
	if err := cmp.Or(err, t.emitModel()); err != nil {
		return r, fmt.Errorf("experiment %s: %w", x.Name, err)
	}
	return r, nil
}

// emitModel passes the last round's model to RunConfig.Model.
func (t *trial) emitModel() error {
	if t.cfg.Model == nil || t.lastModel == nil {
		return nil
	}
	body, err := t.encodeModel(t.lastModel)
	if err == nil {
		err = t.cfg.Model(body)
	}
	if err != nil {
		return fmt.Errorf("save the model: %w", err)
	}
	return nil
}

// timedResult returns the result with the elapsed time filled in. For a resumed run, this includes
// the time before the snapshot.
func (t *trial) timedResult() *Result {
	r := t.result
	if r.ModelDigest == "" && t.lastModel != nil {
		r.ModelDigest = t.digest(t.lastModel)
	}
	r.Seconds = time.Since(t.start).Seconds()
	if t.cfg.Start != nil {
		r.Seconds += t.cfg.Start.Result.Seconds
	}
	r.SecondsPerRound = r.Seconds / float64(max(r.Rounds, 1))
	return r
}

// finishRound records a round's model and reports whether the run should stop, because it has
// reached the target or no longer improves. It returns an error if the model has diverged.
func (t *trial) finishRound(
	ctx context.Context, round, counted int, params []float32,
) (reached bool, err error) {
	p := t.point(round, counted)
	t.evaluated = round
	stalled, err := t.compareRound(ctx, round, params)
	if err != nil {
		return false, err
	}
	every := cmp.Or(t.exp.Evaluation.Every, 1)
	measured, m := round%every == 0 || round == t.rounds || stalled, Measured{}
	if measured {
		m, err = t.evaluate(ctx, round, params)
		if err := cmp.Or(err, t.checkLoss(m)); err != nil {
			return false, &roundError{round, err}
		}
		reached = t.exp.Target.Accuracy > 0 && m.Accuracy >= t.exp.Target.Accuracy
		if err := t.evaluateOwnModels(ctx, round == t.rounds || reached || stalled); err != nil {
			return false, &roundError{round, err}
		}
	}
	t.recordTraining()
	t.recordPredictions()
	t.finishDetails(&p)
	// Keep the parameters, but compute their digest only if this round's result is reported or
	// saved. Hashing a large model can take longer than the round itself.
	t.lastModel = params
	if measured || t.cfg.Progress != nil || t.cfg.Keep != nil {
		p.Digest = t.digest(params)
	}
	r := t.result
	r.VirtualSeconds, r.BytesUp, r.BytesDown = p.Seconds, r.BytesUp+p.Sent, r.BytesDown+p.Received
	r.Rounds, r.ModelDigest, r.Saturated = round, p.Digest, r.Saturated+p.Saturated
	r.Groups.add(p)
	if p.Skipped != "" {
		r.Skipped = append(r.Skipped, SkippedRound{round, p.Skipped})
	}
	if measured {
		t.recordMeasurement(&p, m)
		p.Accuracy, p.Loss = r.accuracyAndLoss(m)
		p.AUC = m.AUC
	}
	if t.cfg.Progress != nil {
		t.cfg.Progress(p)
	}
	return reached || stalled, nil
}

// point returns the state after a round, before its model is evaluated.
func (t *trial) point(round, counted int) Point {
	a := t.summary(round)
	if t.overflowed {
		a.skipped, a.groupsCounted, counted, t.overflowed = reasonOverflow, 0, 0, false
	}
	return Point{
		Round: round, Accuracy: math.NaN(), Loss: math.NaN(), Counted: counted,
		Dropped: a.dropped, Late: a.late, Skipped: a.skipped, Seconds: a.seconds,
		Sent: t.sent.Swap(0) + a.lateBytes, Received: a.received,
		Groups: a.groups, GroupsCounted: a.groupsCounted, Saturated: t.saturated.Swap(0),
	}
}

// recordMeasurement records the metrics of a round's model.
func (t *trial) recordMeasurement(p *Point, m Measured) {
	t.result.Final = m
	t.result.Series = append(t.result.Series,
		Measurement{p.Round, m, p.Digest, p.Counted, t.result.Spent})
	t.result.LossOnly = t.lacksAccuracy()
	for _, a := range t.exp.Evaluation.RoundsTo {
		key := accuracyKey(a)
		if _, reached := t.result.RoundsTo[key]; m.Accuracy >= a && !reached {
			t.result.RoundsTo[key] = p.Round
		}
	}
}

// accuracyKey formats an accuracy as a key of Result.RoundsTo, with two decimals or more if needed.
func accuracyKey(a float64) string {
	two := strconv.FormatFloat(a, 'f', 2, 64)
	if back, _ := strconv.ParseFloat(two, 64); back == a {
		return two
	}
	return strconv.FormatFloat(a, 'f', -1, 64)
}

// digest identifies a model. SHA-256 alone can take longer than a round on a GPU, so a trainer's
// large model is hashed as a blob, in many pieces at once.
func (t *trial) digest(params []float32) string {
	if t.trainers == nil || len(params) < 1<<20 {
		return paramsDigest(params)
	}
	id := blob.ID(raw.Bytes(params))
	return hex.EncodeToString(id[:])
}

// paramsDigest returns the hex SHA-256 digest of the parameters' little-endian encoding.
func paramsDigest(params []float32) string {
	h := sha256.New()
	var buf [4096]byte
	for len(params) > 0 {
		n := min(len(params), len(buf)/4)
		for i, v := range params[:n] {
			binary.LittleEndian.PutUint32(buf[4*i:], math.Float32bits(v))
		}
		h.Write(buf[:4*n])
		params = params[n:]
	}
	return hex.EncodeToString(h.Sum(nil))
}
