package training

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/mechanism"
	"choir.example/internal/job/protect"
	"choir.example/internal/reasons"
	"choir.example/model"
	"choir.example/node/internal/budget"
	"choir.example/node/internal/examples"
	"choir.example/node/internal/refusal"
	"choir.example/node/store"
	"choir.example/privacy/dp"
	choirv1 "choir.example/proto/choir/v1"
)

// privateGuard enforces the privacy rules of a differentially private job. It reads rows only
// through examples.Private. Anything derived from the rows leaves the node only through package
// `protect`.
//
// Whether the node declines a task must not depend on its rows, except through the noised row
// count. The `admit` method checks that noised count. The checkCount method does nothing, because
// it would have to use the exact count.
type privateGuard struct{}

func (privateGuard) checkCount(*Trainer, *Spec, *schemas.Schema) error { return nil }

func (privateGuard) checkRows(w *Trainer, of Requirements) error {
	return w.checkImports(of.job, of.schema)
}

func (privateGuard) publicDifference(*Trainer, *Spec, string) string {
	return redactedDifference
}

// statePrefix returns a prefix that identifies saved strategy state as belonging to this private
// job. An earlier job with the same name may have left state that was computed without noise. The
// prefix prevents that state from being reused.
func (privateGuard) statePrefix(job *Spec) []byte {
	return []byte(privatePrefix + budget.AccountKey(job.JobSpec))
}

// admit allows a job only if the node's privacy budget covers all of its rounds.
func (privateGuard) admit(w *Trainer, job *Spec) error {
	if err := cmp.Or(mechanism.Check(job.privacy), job.Declared.CheckWindow(job.JobSpec)); err != nil {
		return err
	}
	return w.Ledger.Admit(w.budgetJob(job, job.privacy), w.today())
}

func (w *Trainer) budgetJob(job *Spec, p fedavg.Privacy) budget.Job {
	return budget.Job{Spec: job.JobSpec, Declared: job.Declared, Privacy: p, Policy: w.Policy}
}

// today returns the current day according to the node's clock.
func (w *Trainer) today() dp.Day { return dp.DayOf(w.now()) }

func (w *Trainer) now() time.Time {
	if w.Now == nil {
		return time.Now()
	}
	return w.Now()
}

// maxWindowLagDays applies to private jobs that read only the rows of recent days (a window). A
// task's window may end at most this many days before today. The value is just over a week, because
// a round can last up to a week.
const maxWindowLagDays = 8

// checkDay rejects a task whose window ends too long before or after today. The window is the range
// of recent days whose rows a private job reads. Jobs without a window always pass.
//
// The check stops a coordinator from spending the privacy budget of future days. The privacy
// guarantee would hold even without this check, because a job is charged for every day that it
// reads.
func (w *Trainer) checkDay(t *choirv1.Task, p fedavg.Privacy) error {
	today := int64(w.today())
	if p.Window == 0 || t.Day >= max(today-maxWindowLagDays, int64(p.Window)) && t.Day <= today+1 {
		return nil
	}
	return fmt.Errorf("the window of job %s ends on %v, but today is %v; check the clocks of this "+
		"machine and of the coordinators", t.Job.Name, dp.Day(min(max(t.Day, 0), 1e6)), w.today())
}

// checkBudget returns an error if another round on the given day would exceed the node owner's
// epsilon limit or the job's.
func (w *Trainer) checkBudget(job *Spec, day dp.Day) error {
	if job.malformed != nil {
		return nil // The job's settings could not be parsed. Trainer.admit reports that error.
	}
	return w.Ledger.CheckRound(w.budgetJob(job, job.privacy), day)
}

// checkImports returns an error if the node's rows were imported in a way that is unsuitable for a
// private job.
//
// It does not check that each row has an owner. A job that needs owners marks the owner column as
// required in its schema, so rows without an owner are skipped anyway.
func (w *Trainer) checkImports(job *Spec, schema *schemas.Schema) error {
	table, err := w.table(schema)
	if err != nil {
		return err
	}
	if job.Declared.Privacy.Window > 0 && !table.Schema().Keyed() {
		return unusable(examples.ErrNoKey)
	}
	// The table's schema decides how rows are stored, whatever the job's schema says.
	if err := cmp.Or(protect.CheckInherited(job.privacy, table.HasInherited()),
		protect.CheckGroupSplit(job.privacy, table.SplitsGroupsByPeriod()),
		protect.CheckTotals(job.privacy, table.Schema()),
		protect.CheckLabelDelay(job.privacy, table.Schema())); err != nil {
		return refusal.New(fmt.Sprintf("job %s cannot use table %s: %v", job.Name, schema.Name, err),
			reasons.OtherSchema, redactedDifference)
	}
	return unusable(table.CheckStableSplit())
}

// unusable converts an error about the node's table into a reason for declining a private job's
// task. It returns nil if err is nil.
func unusable(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, store.ErrUnstableSplit), errors.Is(err, store.ErrRemovesRows):
		return refusal.New(err.Error(), reasons.UnstableSplit)
	case errors.Is(err, examples.ErrNoKey):
		return refusal.New(err.Error(), reasons.NoKey)
	}
	return unreadable(err)
}

// privateRows returns the rows for a round of a private job, or nil if the job has no schema.
func (w *Trainer) privateRows(t *choirv1.Task, s *ParsedJob) (*examples.Private, error) {
	if s.Schema == nil {
		return nil, nil
	}
	if err := cmp.Or(protect.CheckSchema(s.Privacy, s.Schema), w.checkDay(t, s.Privacy),
		w.checkImports(s.spec, s.Schema)); err != nil {
		return nil, err
	}
	days := protect.Window(s.Privacy, dp.Day(t.Day))
	rows, err := w.rows.Private(s.Privacy, protect.DayIndexOf(days))
	return rows, unusable(err)
}

// enter returns the noised row count and noised column statistics with which the node participates
// in a private job. The first call for a job draws the noise and charges the privacy budget.
func (w *Trainer) enter(
	t *choirv1.Task, s *ParsedJob, rows *examples.Private,
) (protect.NoisedStats, error) {
	draw := func() (protect.NoisedStats, error) {
		if s.Schema == nil {
			return protect.NoiseStats(s.Privacy, len(w.slot.X)/s.Network.Inputs(), nil, w.Rand), nil
		}
		return rows.Enter(w.Rand)
	}
	e, fresh, err := w.Ledger.Enter(w.budgetJob(s.spec, s.Privacy), dp.Day(t.Day), draw)
	if fresh {
		// Check again whether the node may join the job. The first check could not use the noised
		// row count, which has only just been drawn.
		err = w.admit(s.spec)
	}
	return e, err
}

func (privateGuard) compute(
	ctx context.Context, w *Trainer, t *choirv1.Task, s *ParsedJob,
) (*fedavg.Update, error) {
	if t.Kind == choirv1.RoundKind_ROUND_KIND_EVALUATE {
		return nil, errors.New("a differentially private job cannot evaluate models on a node's rows")
	}
	rows, err := w.privateRows(t, s)
	if err != nil {
		return nil, err
	}
	var e protect.NoisedStats
	statistics := t.Kind == choirv1.RoundKind_ROUND_KIND_STATISTICS
	if statistics || s.Privacy.Window == 0 {
		if e, err = w.enter(t, s, rows); err != nil {
			return nil, err
		}
	}
	if statistics {
		return e.Update(t.Job.WeightCap), nil
	}
	if u, err := w.paidUpdate(t, s); u != nil || err != nil {
		return u, err
	}
	u, err := w.train(ctx, t, s, func(work *fedavg.Work) (none model.Evaluation, err error) {
		return none, w.beginPrivate(ctx, t, s, e, rows, work)
	})
	if err != nil {
		return nil, err
	}
	return u, w.savePaidUpdate(t, s, (&fedavg.Payload{Update: *u}).Encode(),
		fedavg.EncodeState(w.slot.client.Memory()))
}

// beginPrivate sets the model and the examples in `work` for differentially private training
// (DP-SGD). If the job reads only the rows of recent days (a window), each round draws a new noised
// row count. The round's privacy cost includes the cost of that count.
func (w *Trainer) beginPrivate(
	ctx context.Context, t *choirv1.Task, s *ParsedJob, e protect.NoisedStats, rows *examples.Private,
	work *fedavg.Work,
) error {
	if err := w.checkBudget(s.spec, dp.Day(t.Day)); err != nil {
		return err
	}
	m, err := w.globalModel(ctx, t, s)
	if err != nil {
		return err
	}
	if s.Privacy.Window > 0 {
		if e, err = rows.Count(t.Key.Round, w.Rand); err != nil {
			return err
		}
	}
	work.Global = m.Params
	if s.Schema == nil {
		work.X, work.Y = w.slot.X, w.slot.Y
		e.ConfigureDPSGD(work, s.Algorithm, nil, w.Rand)
	} else if err := rows.Train(e, s.Algorithm, m.Statistics, work, w.Rand); err != nil {
		return err
	}
	return w.openRunner(t, s, m)
}

// settle charges the privacy budget for one round of local training, and returns the training's
// error, if any. The budget is charged before the result is stored or reported. A failed training
// costs as much as a successful one, because the failure reveals information about the noised
// gradients. A cancelled training reveals nothing and is not charged.
func (privateGuard) settle(
	ctx context.Context, w *Trainer, t *choirv1.Task, s *ParsedJob, outcome error,
) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	err := w.Ledger.PayRound(w.budgetJob(s.spec, s.Privacy), dp.Day(t.Day))
	if err != nil || outcome == nil {
		return err
	}
	return cmp.Or(w.savePaidUpdate(t, s, nil, []byte(outcome.Error())), outcome)
}
