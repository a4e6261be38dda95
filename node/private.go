package node

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"

	"choir.example/fedavg"
	"choir.example/internal/jobspec"
	"choir.example/internal/protect"
	"choir.example/model"
	"choir.example/model/data"
	"choir.example/node/store"
	"choir.example/privacy/dp"
	choirv1 "choir.example/proto/choir/v1"
)

// In a private job rows are read in this file alone, and reach the outside only through package
// protect. No refusal depends on them other than by the noised count.

// accountKey differs for jobs whose noised statistics or prices differ.
func accountKey(job *choirv1.JobSpec) string {
	return fmt.Sprintf("%s %x %x", job.Name, sha256.Sum256(job.Algorithm), sha256.Sum256(job.Schema))
}

// admit refuses a job that the policy does not allow, or for which the node has too few rows. A
// node does not begin a job that it cannot afford to the end.
func (w *trainer) admit(job *choirv1.JobSpec) error {
	settings, err := jobspec.Settings(job)
	if err != nil {
		return err
	}
	p := settings.Privacy
	if err := cmp.Or(w.policy.allows(job, p), protect.Check(p)); err != nil || !p.Protects() {
		return err
	}
	a, entered := w.ledger.read().Jobs[accountKey(job)]
	if !entered {
		entry, round := protect.Prices(p)
		return w.ledger.affords(entry.Add(round.Times(int64(min(job.Rounds, 1<<30)))), w.policy)
	}
	if err := a.Enough(p, job.MinimumExamples); err != nil {
		text := err.Error() + "; a job counts rows once, so more rows help only a new job"
		return &unfitError{text, text}
	}
	return nil
}

// checkBudget refuses a further round of a job that the node has begun, if it would pass the
// owner's epsilon or the job's.
func (w *trainer) checkBudget(job *choirv1.JobSpec) error {
	a, entered := w.ledger.read().Jobs[accountKey(job)]
	if !entered {
		return nil
	}
	settings, err := jobspec.Settings(job)
	if err != nil {
		return err
	}
	p := settings.Privacy
	entry, round := protect.Prices(p)
	if err := w.ledger.affords(round, w.policy); err != nil {
		return err
	}
	if !entry.Add(round.Times(a.Rounds + 1)).Within(dp.Budget(p.Epsilon, p.Delta)) {
		text := fmt.Sprintf("it has paid for %d rounds, and another would pass the job's epsilon; "+
			"a new job needs a new name", a.Rounds)
		return &unfitError{text, text}
	}
	return nil
}

// checkImports refuses a private job that the node's schema or imports do not suit.
func (w *trainer) checkImports(p fedavg.Privacy) error {
	if err := protect.CheckSchema(p, w.store.Schema()); err != nil {
		return &unfitError{err.Error(), "its schema does not suit the job's privacy.user"}
	}
	return unusable(w.store.CheckUndealt())
}

// unusable turns an error of the store into a refusal.
func unusable(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, store.ErrDealt):
		return &unfitError{err.Error(), "one of its imports cannot be used in a private job"}
	}
	return unreadable(err)
}

// privateRows returns the rows of a private job; nil in an experiment.
func (w *trainer) privateRows(s *parsedJob) ([]data.Row, error) {
	if s.Schema == nil {
		return nil, nil
	}
	if err := w.checkImports(s.Privacy); err != nil {
		return nil, err
	}
	rows, err := w.store.UndealtRows(s.Schema)
	return rows, unusable(err)
}

// enter returns the node's account in a job. It draws and pays it the first time.
func (w *trainer) enter(job *choirv1.JobSpec, s *parsedJob, rows []data.Row) (account, error) {
	a, entered := w.ledger.read().Jobs[accountKey(job)]
	if entered {
		return a, nil
	}
	if a.Model, a.User = job.Model, s.Privacy.User; s.Schema == nil {
		a.Entry = protect.Enter(s.Privacy, len(w.slot.X)/s.Network.Inputs(), nil, w.chance)
	} else {
		a.Entry = protect.EnterRows(s.Privacy, s.Schema, rows, w.chance)
	}
	price, _ := protect.Prices(s.Privacy)
	if err := w.ledger.pay(price, accountKey(job), a); err != nil {
		return a, err
	}
	return a, w.admit(job)
}

// computePrivate is compute for a private job.
func (w *trainer) computePrivate(
	ctx context.Context, t *choirv1.Task, s *parsedJob,
) (*fedavg.Update, error) {
	if t.Kind == choirv1.RoundKind_ROUND_KIND_EVALUATE {
		return nil, errors.New("a private job measures nothing on a node's rows")
	}
	rows, err := w.privateRows(s)
	if err != nil {
		return nil, err
	}
	a, err := w.enter(t.Job, s, rows)
	if err != nil {
		return nil, err
	}
	if t.Kind == choirv1.RoundKind_ROUND_KIND_STATISTICS {
		return a.Update(t.Job.WeightCap), nil
	}
	if u, err := w.paidUpdate(t, s); u != nil || err != nil {
		return u, err
	}
	u, err := w.train(ctx, t, s, func(work *fedavg.Work) (none model.Evaluation, err error) {
		return none, w.beginPrivate(ctx, t, s, a, rows, work)
	})
	if err != nil {
		return nil, err
	}
	return u, w.keepPaid(t, (&fedavg.Payload{Update: *u}).Encode(),
		fedavg.EncodeState(w.slot.client.Memory()))
}

// beginPrivate prepares DP-SGD.
func (w *trainer) beginPrivate(
	ctx context.Context, t *choirv1.Task, s *parsedJob, a account, rows []data.Row, work *fedavg.Work,
) error {
	if err := w.checkBudget(t.Job); err != nil {
		return err
	}
	m, err := w.globalModel(ctx, t, s)
	if err != nil {
		return err
	}
	work.Global, work.X, work.Y = m.Params, w.slot.X, w.slot.Y
	if s.Schema != nil {
		work.X, work.Y = m.Statistics.Matrix(rows)
	}
	a.Train(work, s.Privacy, s.Schema.Users(rows, s.Privacy.User), w.chance)
	return nil
}
