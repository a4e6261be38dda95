package training

import (
	"cmp"
	"context"
	"errors"

	"choir.example/fedavg"
	"choir.example/internal/job/mechanism"
	"choir.example/internal/job/protect"
	"choir.example/model"
	choirv1 "choir.example/proto/choir/v1"
)

// centralGuard is the guard of a job with protect: node. Participation is public, so the device
// never declines because of its rows or tables. Trainer.contribute charges the ledger.
type centralGuard struct {
	plainGuard
	global *model.Model // set while a training round is computed
}

func (centralGuard) checkRows(*Trainer, Requirements) error { return nil }

func (centralGuard) admit(w *Trainer, job *Spec) error {
	return cmp.Or(mechanism.Check(job.privacy), w.checkBudget(job, w.today()))
}

func (g centralGuard) compute(
	ctx context.Context, w *Trainer, t *choirv1.Task, s *ParsedJob,
) (*fedavg.Update, error) {
	if err := w.checkTable(s.spec, s.Schema); err != nil {
		return nil, err
	}
	if t.Kind == choirv1.RoundKind_ROUND_KIND_STATISTICS {
		return w.rows.DeviceStatistics()
	}
	return w.train(ctx, t, s, func(work *fedavg.Work) (none model.Evaluation, _ error) {
		work.Global = g.global.Params
		if err := w.rows.Train(g.global.Statistics, work, s.Counts(t.Key.Round)); err != nil {
			return none, err
		}
		return none, w.openRunner(t, s, g.global)
	})
}

// contribute returns a clipped update that the ledger has paid for. It downloads the model before
// it looks at the rows. Any later failure could depend on them, so the update is then zeros.
func (w *Trainer) contribute(
	ctx context.Context, t *choirv1.Task, s *ParsedJob,
) (_ *fedavg.Update, err error) {
	var g centralGuard
	shape := s.ShapeOf(t.Kind, t.Key.Round, 0)
	switch {
	case t.Kind == choirv1.RoundKind_ROUND_KIND_EVALUATE:
		return nil, errors.New("a differentially private job cannot evaluate models on a node's rows")
	case t.Kind == choirv1.RoundKind_ROUND_KIND_TRAIN:
		if g.global, err = w.globalModel(ctx, t, s); err != nil {
			return nil, err
		}
	case !s.Privacy.Statistics: // the update has no coordinates, so it is free
		return protect.Zeros(shape), w.Ledger.OpenAccount(w.budgetJob(s.spec, s.Privacy))
	}
	u, err := w.computeFromRows(ctx, t, s, g)
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	if err != nil || u == nil {
		if w.Log != nil {
			w.Log.Info("sending zeros instead of an update", "job", t.Job.Name, "error", err)
		}
		u = protect.Zeros(shape)
	}
	u.Cut, u.Evaluations = fedavg.Cut{}, make([]model.Evaluation, shape.Evaluations)
	return u, w.Ledger.PayContribution(w.budgetJob(s.spec, s.Privacy))
}
