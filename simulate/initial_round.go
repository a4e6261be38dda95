package simulate

import (
	"cmp"
	"context"

	"choir.example/internal/config/setting"
)

// NoRounds is the value of Experiment.Rounds that evaluates the initial model without training it.
// An experiment file has rounds: 0 instead.
const NoRounds = setting.ExplicitZeroInt

// runRounds runs the rounds at the run's fidelity. It first evaluates the initial model, as round
// 0, if there are no rounds or if that model is the baseline.
func (t *trial) runRounds(ctx context.Context) error {
	if t.rounds == 0 || t.hasTextLabel() && t.cfg.Start == nil {
		if err := t.evaluateInitial(ctx); err != nil {
			return &roundError{0, err}
		}
	}
	switch {
	case t.rounds == 0:
		return nil
	case t.result.Fidelity == System:
		return t.runSystem(ctx)
	}
	return t.runMath(ctx)
}

// evaluateInitial records the metrics of the initial model as those of round 0.
func (t *trial) evaluateInitial(ctx context.Context) error {
	params := t.initialParams()
	m, err := t.evaluate(ctx, 0, params)
	if err := cmp.Or(err, t.checkLoss(m)); err != nil {
		return err
	}
	if t.hasTextLabel() {
		t.result.BaselineLoss = &m.Loss
	}
	if t.rounds == 0 {
		t.lastModel = params
		if _, err := newSyncEngine(t); err != nil { // it evaluates the nodes' own models
			return err
		}
		if err := t.evaluateOwnModels(ctx, true); err != nil {
			return err
		}
	}
	p := Point{Digest: t.digest(params)}
	t.recordPredictions()
	t.finishDetails(&p)
	t.recordMeasurement(&p, m)
	return nil
}
