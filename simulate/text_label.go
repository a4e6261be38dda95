package simulate

import (
	"context"
	"slices"

	"choir.example/internal/config/setting"
	"choir.example/internal/data/schemas"
	"choir.example/model/task"

	"golang.org/x/sync/errgroup"
)

// If the label is a text, the trainer scores each row, and the only metric is its loss per token.
// The initial model's loss is the baseline.

func (t *trial) hasTextLabel() bool { return t.data != nil && t.data.Schema.Problem() == schemas.Texts }

// loadIfTextLabel reads the data if it has a text label, which decides a trainer's defaults. Run
// reports data that cannot be read.
func (t *trial) loadIfTextLabel() {
	if t.data != nil || !t.exp.Architecture.IsExternal() || t.exp.Data.Schema == "" {
		return
	}
	if t.load() != nil || !t.hasTextLabel() {
		t.data = nil
	}
}

// checkTextLabel rejects the settings that need classes, an accuracy or numeric features.
func (t *trial) checkTextLabel() error {
	if !t.hasTextLabel() {
		return nil
	}
	const noAccuracy = "has a loss but no accuracy; remove the setting"
	e, kind := t.exp, t.exp.Partition.Kind
	for _, c := range []struct {
		set      bool
		key, why string
	}{
		{e.Target.Accuracy > 0, "target.accuracy", noAccuracy},
		{len(e.Evaluation.RoundsTo) > 0, "evaluation.rounds_to", noAccuracy},
		{e.Evaluation.Personal != PersonalSettings{}, "evaluation.personal", noAccuracy},
		{e.Partition.NeedsLabels() || kind == "noise",
			"partition.kind", "has no classes or numeric features; use iid, natural or column"},
		{slices.Contains([]string{"label-flip", "backdoor"}, e.Fleet.Liars.Attack),
			"fleet.liars.attack", "has no classes; use an attack on the updates, such as sign-flip"},
	} {
		if c.set {
			return setting.Errorf(c.key, ": an experiment with a text label %s", c.why)
		}
	}
	return nil
}

// scoreChunkSize is the number of test rows that a trainer scores at a time. It is small, so that
// all workers share even a small test set. It does not depend on their number, because a row's
// score can depend slightly on the other rows of its batch.
const scoreChunkSize = 16

// evaluateTexts has the trainers score the test set.
func (t *trial) evaluateTexts(ctx context.Context, params []float32) (Measured, error) {
	set, width := &t.data.Test, t.algorithm.Network.Outputs()
	p, out := t.predictor(ctx, params, serverIndex), make([]float32, set.Len()*width)
	var g errgroup.Group
	g.SetLimit(t.cfg.Workers)
	for from := 0; from < set.Len() && p.Err() == nil; from += scoreChunkSize {
		to := min(from+scoreChunkSize, set.Len())
		g.Go(func() error {
			p.Predict(t.data.TestFeatures(from, to), out[from*width:to*width])
			return p.Err()
		})
	}
	if err := g.Wait(); err != nil {
		return Measured{}, err
	}
	t.textScores = out
	values, err := task.ByKind(schemas.Text).Score(out, set.Y)
	if err != nil {
		return Measured{}, err
	}
	return Measured{Loss: values[0].Value}, t.runEvaluator(ctx, t.evaluated, params)
}
