package node

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"

	"choir.example/fedavg"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/protect"
	"choir.example/internal/leaf/canon"
	"choir.example/internal/seam/mechanism"
	"choir.example/model"
	"choir.example/model/data"
	"choir.example/node/internal/examples"
	"choir.example/node/store"
	"choir.example/privacy/dp"
	choirv1 "choir.example/proto/choir/v1"
)

// private is the guard of a job with differential privacy. It reads its rows by examples.Private
// alone, and they reach the outside only through package protect. No refusal depends on them
// other than by the noised count, so checkCount leaves that to admit.
type private struct{}

func (private) checkCount(*trainer, *choirv1.JobSpec, *data.Schema) error { return nil }

func (private) checkRows(w *trainer, of dataNeeds) error {
	return w.checkImports(of.schema)
}

func (private) tell(*trainer, string) string { return askTheOwner }

// mark keeps out state without noise, which an earlier job of the same name may have left.
func (private) mark(job *choirv1.JobSpec) []byte { return []byte(privateMark + accountKey(job)) }

// admit lets a node begin only a job that it can afford to the end.
func (private) admit(w *trainer, job *choirv1.JobSpec, p fedavg.Privacy) error {
	if err := mechanism.Check(p); err != nil {
		return err
	}
	a, entered := w.ledger.read().Jobs[accountKey(job)]
	if !entered {
		entry, round := w.policy.costs(p)
		return w.ledger.affords(entry.add(round.times(int64(min(job.Rounds, 1<<30)))), w.policy)
	}
	if err := a.Enough(p, job.MinimumExamples); err != nil {
		text := err.Error() + "; a job counts rows once, so more rows help only a new job"
		return &unfitError{text, text}
	}
	return nil
}

// accountKey differs for jobs whose noised statistics or prices differ.
func accountKey(job *choirv1.JobSpec) string {
	return fmt.Sprintf("%s %x %x", job.Name, sha256.Sum256(job.Algorithm), sha256.Sum256(job.Schema))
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
	_, price := w.policy.costs(p)
	if err := w.ledger.affords(price, w.policy); err != nil {
		return err
	}
	entry, round := dp.Prices(p)
	if !entry.Add(round.Times(a.Rounds + 1)).Within(dp.Budget(p.Epsilon, p.Delta)) {
		text := fmt.Sprintf("it has paid for %d rounds, and another would pass the job's epsilon; "+
			"a new job needs a new name", a.Rounds)
		return &unfitError{text, text}
	}
	return nil
}

// checkImports refuses a private job that the node's imports do not suit. The job's own schema has
// its user as a required owner, so rows from before the table had that column are left out.
func (w *trainer) checkImports(schema *data.Schema) error {
	table, err := w.table(schema)
	if err != nil {
		return err
	}
	return unusable(table.CheckUndealt())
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
func (w *trainer) privateRows(s *parsedJob) (*examples.Private, error) {
	if s.Schema == nil {
		return nil, nil
	}
	if err := protect.CheckSchema(s.Privacy, s.Schema); err != nil {
		return nil, err
	}
	if err := w.checkImports(s.Schema); err != nil {
		return nil, err
	}
	rows, err := w.rows.Private(s.Privacy)
	return rows, unusable(err)
}

// enter returns the node's account in a job. It draws and pays it the first time.
func (w *trainer) enter(
	job *choirv1.JobSpec, s *parsedJob, rows *examples.Private,
) (_ account, err error) {
	a, entered := w.ledger.read().Jobs[accountKey(job)]
	if entered {
		return a, nil
	}
	if a.Model, a.User = job.Model, s.Privacy.User; s.Schema == nil {
		a.Entry = protect.Enter(s.Privacy, len(w.slot.X)/s.Network.Inputs(), nil, w.chance)
	} else if a.Entry, err = rows.Enter(w.chance); err != nil {
		return a, err
	}
	price, _ := w.policy.costs(s.Privacy)
	if err := w.ledger.pay(price, accountKey(job), a); err != nil {
		return a, err
	}
	return a, w.admit(job)
}

func (private) compute(
	ctx context.Context, w *trainer, t *choirv1.Task, s *parsedJob,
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
	return u, w.keepPaid(t, s, (&fedavg.Payload{Update: *u}).Encode(),
		fedavg.EncodeState(w.slot.client.Memory()))
}

// beginPrivate prepares DP-SGD.
func (w *trainer) beginPrivate(
	ctx context.Context, t *choirv1.Task, s *parsedJob, a account, rows *examples.Private,
	work *fedavg.Work,
) error {
	if err := w.checkBudget(t.Job); err != nil {
		return err
	}
	m, err := w.globalModel(ctx, t, s)
	if err != nil {
		return err
	}
	if work.Global = m.Params; s.Schema == nil {
		work.X, work.Y = w.slot.X, w.slot.Y
		a.Train(work, s.Privacy, nil, w.chance)
	} else if err := rows.Train(a.Entry, m.Statistics, work, w.chance); err != nil {
		return err
	}
	return w.handOver(t, s, m)
}

// settle pays for a training before its outcome is stored or told, and returns that outcome. A
// failure costs as much as an update, because it says something about the noised gradients. A
// training that was stopped says nothing.
func (private) settle(
	ctx context.Context, w *trainer, t *choirv1.Task, s *parsedJob, outcome error,
) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	key := accountKey(t.Job)
	a := w.ledger.read().Jobs[key]
	a.Rounds++
	_, price := w.policy.costs(s.Privacy)
	if err := w.ledger.pay(price, key, a); err != nil || outcome == nil {
		return err
	}
	return cmp.Or(w.keepPaid(t, s, nil, []byte(outcome.Error())), outcome)
}

// paidFile has a job's last noised update, so that a further attempt at its round costs nothing.
func paidFile(job string) string { return "paid-" + jobFile(job) }

// paidFor says which tasks an update answers.
func paidFor(t *choirv1.Task) string {
	tasks := fmt.Sprintf("%s %d %x %x", accountKey(t.Job), t.Key.Round, t.Model, t.StrategyState)
	if len(t.Steps) > 0 { // its integers mean nothing on another grid
		tasks += fmt.Sprint(t.Steps)
	}
	return tasks
}

// keepPaid saves an update with the strategy's memory, or no update with the text of an error.
// A share of the noise serves one sum only: in two, the peers' shares would average out.
func (w *trainer) keepPaid(t *choirv1.Task, s *parsedJob, update, rest []byte) error {
	if mechanism.SharesNoise(s.Privacy) {
		return nil
	}
	var b canon.Writer
	b.String(paidFor(t))
	b.Bytes(update)
	b.Bytes(rest)
	return w.strategyState.write(paidFile(t.Job.Name), b.Buf)
}

// paidUpdate returns the update of an earlier attempt at the task's round; nil if there was none.
func (w *trainer) paidUpdate(t *choirv1.Task, s *parsedJob) (*fedavg.Update, error) {
	body, err := w.strategyState.read(paidFile(t.Job.Name))
	r := canon.NewReader(body)
	if err != nil || r.String() != paidFor(t) {
		return nil, err
	}
	update, rest := r.Bytes(), r.Bytes()
	if len(update) == 0 {
		return nil, fmt.Errorf("in an earlier attempt: %s", rest)
	}
	p, err := fedavg.DecodePayload(update)
	if err != nil {
		return nil, err
	}
	memory, err := fedavg.DecodeState(rest, s.Strategy.Needs().Memory, s.Size())
	if err == nil && len(memory) > 0 {
		err = w.strategyState.savePending(t, memory)
	}
	return &p.Update, err
}
