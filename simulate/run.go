// Package simulate runs experiments: data dealt to nodes that learn together, by a strategy, a rule
// and a fleet that behaves as the settings say. A run follows from the experiment and its seed.
// Fidelity math calls the arithmetic of nodes and coordinators directly; fidelity system runs real
// ones in this process. Both give the same models.
//
//	x := simulate.Experiment{Data: simulate.DataSettings{Name: "shoppers"}, Rounds: 20}
//	result, err := simulate.Run(ctx, x, simulate.RunConfig{Seed: 1})
//
// Package simulate/federation starts federations in one process, package simulate/demo shows one.
package simulate

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"log/slog"
	"math"
	"runtime/debug"
	"strconv"
	"time"

	"choir.example/simulate/dataset"
)

// Fidelity says how much of a federation is real in a run. Both fidelities give the same model in
// each round, on one kernel path.
type Fidelity string

// The fidelities.
const (
	Math Fidelity = "math" // only the arithmetic of nodes and server, called directly
	// real coordinators and nodes, with replication, sealed updates and an audit log
	System Fidelity = "system"
)

// RunConfig says how to run an experiment.
type RunConfig struct {
	Seed     uint64
	Fidelity Fidelity
	Workers  int             // clients that train at the same time; 0: one for each core
	Loader   *dataset.Loader // reads data sets, and may be shared between runs; nil: a new one
	Progress func(Point)     // called after each round, in the goroutine of Run; may be nil

	// called with the released round's model, a safetensors file, unless the run fails; may be nil
	Model func(file []byte) error

	// called before each stage up to the first round, such as reading data, in the goroutine of Run;
	// may be nil
	Stage func(what string)

	Coordinators int          // in fidelity system; 0 means 1
	Log          *slog.Logger // of coordinators and nodes; nil: discarded
	// wall clock for the certificates of coordinators and nodes, safe for concurrent use; nil:
	// time.Now
	Now func() time.Time

	// Dir is where fidelity system keeps coordinators and nodes. It must be new or empty, or hold the
	// same run, which is then resumed, with or without Start. Any other content is an error. It
	// contains keys, so its files are readable by their owner alone. The caller removes it after the
	// run. If Dir is "", the run uses a temporary directory and removes it.
	Dir string

	// snapshot to resume from; nil: start with the first round. In fidelity system, Dir must hold the
	// run's coordinators and nodes
	Start *Snapshot
	// called after each round but the last with a snapshot that is valid until it returns; may be
	// nil. Fidelity system calls it only if Dir is set
	Keep func(*Snapshot) error
}

// Point is the state of a run after a round. Accuracy and Loss are NaN if the round was not
// measured.
type Point struct {
	Round    int
	Accuracy float64
	Loss     float64
	AUC      *float64 // as in Measured; nil if the round was not measured
	Digest   string
	Counted  int     // updates that made the model
	Dropped  int     // drawn nodes that never answered, or left a masked round midway
	Late     int     // drawn nodes that answered too late
	Skipped  string  // why the round made no model; empty if it made one
	Seconds  float64 // on the virtual clock, at the round's end
	Sent     int64   // bytes of updates from nodes
	Received int64   // bytes of models to nodes

	Groups        int // that a masked round formed
	GroupsCounted int // those of them that were unmasked
}

// Check returns the error that Run would return before the first round. It reads the data, through
// cfg's loader.
func Check(x Experiment, cfg RunConfig) error {
	if _, err := newTrial(x, cfg); err != nil {
		return fmt.Errorf("experiment %s: %w", x.Name, err)
	}
	return nil
}

// Run runs an experiment with one seed. If the run fails after it has begun, for example with
// model.ErrDiverged or an error of ctx, Run returns the result of the rounds before along with the
// error. Both fidelities diverge in the same round, with the same message.
func Run(ctx context.Context, x Experiment, cfg RunConfig) (*Result, error) {
	t, err := newTrial(x, cfg)
	if err == nil {
		err = t.recordInputs()
	}
	if err != nil {
		return nil, fmt.Errorf("experiment %s: %w", x.Name, err)
	}
	defer t.trainers.close()
	t.start = time.Now()
	t.cfg.Stage("training")
	rounds := t.runMath
	if t.result.Fidelity == System {
		rounds = t.runSystem
	}
	err = rounds(ctx)
	t.result.Version = moduleVersion(debug.ReadBuildInfo())
	if err != nil {
		t.result.recordDivergence(err)
		return t.timedResult(), fmt.Errorf("experiment %s: %w", x.Name, err)
	}
	r := t.timedResult()
	t.trainers.addMetricsTo(r)
	if !x.usesTrainerData() {
		r.Figures, err = t.finalMetrics(ctx)
		r.Chance = t.atChanceLevel(r.Figures)
	}
	if r.Figures != nil {
		r.Decides = t.task().Figures()[0].Key
		err = t.addServedMetrics(ctx, r)
	} else if x.usesTrainerData() && lacksCorrectCounts(r.Series) {
		r.Figures, r.Decides = map[string]float64{"loss": r.Final.Loss}, "loss"
	}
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
		return fmt.Errorf("keep the model: %w", err)
	}
	return nil
}

// timedResult returns the result with the time taken so far, including the time before a resumed
// snapshot.
func (t *trial) timedResult() *Result {
	r := t.result
	if r.ModelDigest == "" && t.lastModel != nil {
		r.ModelDigest = paramsDigest(t.lastModel)
	}
	r.Seconds = time.Since(t.start).Seconds()
	if t.cfg.Start != nil {
		r.Seconds += t.cfg.Start.Result.Seconds
	}
	r.SecondsPerRound = r.Seconds / float64(max(r.Rounds, 1))
	return r
}

// finishRound takes in a round's model and reports whether the run ends, because it has reached
// the target or no longer improves. It refuses a model that diverged.
func (t *trial) finishRound(
	ctx context.Context, round, counted int, params []float32,
) (reached bool, err error) {
	p := t.point(round, counted)
	stalled, err := t.compareRound(ctx, round, params)
	if err != nil {
		return false, err
	}
	every := cmp.Or(t.exp.Evaluation.Every, 1)
	measured, m := round%every == 0 || round == t.rounds || stalled, Measured{}
	if measured {
		m, err = t.evaluate(ctx, round, params)
		if err := cmp.Or(err, checkLoss(m)); err != nil {
			return false, &roundError{round, err}
		}
	}
	// The digest of a large model can cost more than its round, so it waits until somebody sees it.
	t.lastModel = params
	if measured || t.cfg.Progress != nil || t.cfg.Keep != nil {
		p.Digest = paramsDigest(params)
	}
	r := t.result
	r.VirtualSeconds, r.BytesUp, r.BytesDown = p.Seconds, r.BytesUp+p.Sent, r.BytesDown+p.Received
	r.Rounds, r.ModelDigest, r.Saturated = round, p.Digest, r.Saturated+t.saturated.Swap(0)
	r.Groups.add(p)
	if p.Skipped != "" {
		r.Skipped = append(r.Skipped, SkippedRound{round, p.Skipped})
	}
	if measured {
		p.Accuracy, p.Loss, p.AUC = m.Accuracy, m.Loss, m.AUC
		reached = t.recordMeasurement(&p, m)
	}
	if t.cfg.Progress != nil {
		t.cfg.Progress(p)
	}
	return reached || stalled, nil
}

// point returns the state after a round, before its model is measured.
func (t *trial) point(round, counted int) Point {
	a := t.summary(round)
	if t.overflowed {
		a.skipped, a.groupsCounted, counted, t.overflowed = reasonOverflow, 0, 0, false
	}
	return Point{
		Round: round, Accuracy: math.NaN(), Loss: math.NaN(), Counted: counted,
		Dropped: a.dropped, Late: a.late, Skipped: a.skipped, Seconds: a.seconds,
		Sent: t.sent.Swap(0) + a.lateBytes, Received: a.received,
		Groups: a.groups, GroupsCounted: a.groupsCounted,
	}
}

// recordMeasurement takes in the metrics of a round's model, and reports whether the target is
// reached.
func (t *trial) recordMeasurement(p *Point, m Measured) (reached bool) {
	t.result.Final = m
	t.result.Series = append(t.result.Series,
		Measurement{p.Round, m, p.Digest, p.Counted, t.result.Spent})
	for _, a := range t.exp.Evaluation.RoundsTo {
		key := accuracyKey(a)
		if _, reached := t.result.RoundsTo[key]; m.Accuracy >= a && !reached {
			t.result.RoundsTo[key] = p.Round
		}
	}
	return t.exp.Target.Accuracy > 0 && m.Accuracy >= t.exp.Target.Accuracy
}

// accuracyKey formats an accuracy as results do: with two digits, or more if needed.
func accuracyKey(a float64) string {
	two := strconv.FormatFloat(a, 'f', 2, 64)
	if back, _ := strconv.ParseFloat(two, 64); back == a {
		return two
	}
	return strconv.FormatFloat(a, 'f', -1, 64)
}

// paramsDigest returns the SHA-256 of the parameters' bits.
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
