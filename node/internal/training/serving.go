package training

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"slices"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/job/generation"
	outside "choir.example/internal/job/trainer"
	"choir.example/internal/job/trainercode"
	"choir.example/internal/reasons"
	"choir.example/model"
	"choir.example/node/internal/refusal"
)

// predictionTimeout is the time limit for a prediction by an external trainer. It includes the time
// that the trainer may need to start.
const predictionTimeout = 30 * time.Second

// Runnable prepares a released model for prediction. It uses choir's built-in layers if possible.
// Otherwise it uses the external trainer with the release's own code, after testing it with
// the callback `probe`.
func (w *Trainer) Runnable(
	m *model.Model, probe func(*outside.Session) error, log *slog.Logger,
) (*model.Model, error) {
	if native, err := m.Native(); err == nil {
		return native, nil
	}
	predictors := w.Programs.of(m.Name).predictions
	if predictors == nil {
		return nil, ErrNoTrainer
	}
	code := predictors.copies.codeOf(m)
	program := predictors.of(code)
	program.Refresh() // a release that names no code may come from a replaced file
	s, err := w.session(program, m, 0, w.currentKey(m.Schema))
	if err != nil {
		return nil, err
	}
	s.Code = code
	if err := probe(s); err != nil {
		s.Close()
		return nil, rejection(err)
	}
	release := predictors.hold(program)
	// A release that names no code keeps the code with which the node first serves it.
	if own := program.Reported(); len(code) == 0 && own != nil && len(own.Files) > 0 &&
		own.IsComplete(own.Files) {
		s.Close()
		release()
		if err := predictors.copies.remember(m, own); err != nil {
			return nil, fmt.Errorf("save a copy of the trainer's code: %w", err)
		}
		named := *m
		named.External = m.External.TrainedBy(trainercode.Spec{Files: own.Files,
			Graph: m.External.GraphDigest()})
		return w.Runnable(&named, probe, log)
	}
	name, served, external := m.Name, *m, *m.External
	served.Params, served.External = nil, &external
	// A trainer's error may quote input rows. Log the error on the node, and give the caller only a
	// generic message.
	hide := func(err error) error {
		if _, failed := errors.AsType[*outside.Error](err); !failed {
			return err
		}
		log.Warn("prediction failed", "model", name, "error", err)
		return errors.New("the trainer failed; see the node's log for details")
	}
	external.Predict = func(x, out []float32) error {
		defer runtime.KeepAlive(&external)
		if served.Schema.Problem() == schemas.Texts {
			return hide(scoreInSteps(program, s, served.Network, x, out))
		}
		ctx, cancel := context.WithTimeout(context.Background(), predictionTimeout)
		defer cancel()
		return hide(s.Predict(ctx, x, out))
	}
	external.Generate = func(
		ctx context.Context, x []float32, o generation.Options, emit func(string) error,
	) (generation.Result, error) {
		defer runtime.KeepAlive(&external)
		r, err := s.Generate(ctx, x, o, emit)
		if ctx.Err() != nil {
			return r, ctx.Err()
		}
		return r, hide(err)
	}
	// Close the trainer session only when the model is garbage collected. It cannot be closed when
	// a newer release replaces the model, because requests may still be using the model then.
	runtime.AddCleanup(&external, func(s *outside.Session) {
		s.Close()
		release()
	}, s)
	return &served, nil
}

// rejection explains why the trainer cannot run a release.
func rejection(err error) error {
	other, ok := errors.AsType[*outside.OtherCodeError](err)
	if !ok {
		return refusal.Because(err, reasons.TrainerRejects)
	}
	return refusal.New(fmt.Sprintf("the release needs the trainer code %.12s, of which this "+
		"node has no copy: %v; install that code", other.Want.Digest(), other),
		reasons.ReleaseOtherCode)
}

// A text label is scored a few rows at a time, so that requests for texts are served in between.
// The time limit of a step includes waiting for a full queue of them.
const (
	scoreStepRows    = 8
	scoreStepTimeout = 30 * time.Minute
)

func scoreInSteps(
	p *outside.Program, s *outside.Session, n *model.Network, x, out []float32,
) error {
	for step := range slices.Chunk(x, scoreStepRows*n.Inputs()) {
		if p.Stopping() {
			return context.Canceled
		}
		size := len(step) / n.Inputs() * n.Outputs()
		ctx, cancel := context.WithTimeout(context.Background(), scoreStepTimeout)
		err := s.Predict(ctx, step, out[:size])
		cancel()
		if err != nil {
			return err
		}
		out = out[size:]
	}
	return nil
}

// ProbeNew returns a function that tests a new release by requesting one prediction from the
// external trainer. The release is served only if the test succeeds. If the test times out while
// the trainer is still starting, the trainer is left running and the release is retried later.
func ProbeNew(ctx context.Context) func(*outside.Session) error {
	return func(s *outside.Session) error {
		limit := predictionTimeout
		if s.HasTextLabel() { // a language model rarely loads that quickly
			limit = scoreStepTimeout
		}
		ctx, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		return s.Probe(ctx)
	}
}

// savedProbeTimeout limits how long the node waits at startup for the external trainer to make a
// test prediction with a release that was saved on disk.
const savedProbeTimeout = 10 * time.Second

// ProbeSaved tests a release that was saved on disk, by requesting a prediction from the external
// trainer. It returns an error if the trainer fails.
//
// It returns nil if the trainer is slow or has not started, because the release may still be good.
// Discarding it would leave the node without a model for as long as the coordinators are
// unreachable.
func ProbeSaved(s *outside.Session) error {
	ctx, cancel := context.WithTimeout(context.Background(), savedProbeTimeout)
	defer cancel()
	if err := s.Probe(ctx); ctx.Err() == nil && !errors.Is(err, outside.ErrNotStarted) {
		return err
	}
	return nil
}
