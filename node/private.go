package node

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/canon"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/protect"
	"choir.example/internal/mechanism"
	"choir.example/model"
	"choir.example/model/data"
	"choir.example/node/internal/examples"
	"choir.example/node/internal/refusal"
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
	return w.checkImports(of.job, of.schema)
}

func (private) tell(*trainer, string) string { return askTheOwner }

// mark keeps out state without noise, which an earlier job of the same name may have left.
func (private) mark(job *choirv1.JobSpec) []byte { return []byte(privateMark + accountKey(job)) }

// admit lets a node begin only a job that it can afford to the end. A job with a window takes part
// by the calendar alone, however few rows its days have.
func (private) admit(w *trainer, job *choirv1.JobSpec, p fedavg.Privacy) error {
	if err := cmp.Or(mechanism.Check(p), jobspec.CheckWindow(job)); err != nil {
		return err
	}
	a, entered := w.ledger.read().Jobs[accountKey(job)]
	if err := w.ledger.read().mayJoin(job.Name, entered, p); err != nil {
		return err
	}
	if !entered {
		_, round := w.charges(job, p, w.today())
		round.price = round.rest
		if p.Window > 0 && job.EveryMs > 0 { // only later days pay it all
			round.days = dp.Window{From: round.days.To, To: round.days.To + 1}
		}
		return w.ledger.affords(round, w.policy)
	}
	if err := a.Enough(p, job.MinimumExamples); err != nil && p.Window == 0 {
		text := err.Error() + "; a job counts rows once, so more rows help only a new job"
		return refusal.New(text, text)
	}
	return nil
}

// charges returns what a job costs once, and for a training round on a day.
func (w *trainer) charges(
	job *choirv1.JobSpec, p fedavg.Privacy, day dp.Day,
) (entry, round charge) {
	entry.price, round.price = w.policy.costs(p)
	a, entered := w.ledger.read().Jobs[accountKey(job)]
	round.rest = round.price.times(max(jobspec.RoundsOfRow(job)-a.Rounds, 0))
	if !entered {
		round.rest = round.rest.add(entry.price)
	}
	round.days = protect.Window(p, day)
	entry.days, entry.rest = round.days, round.rest
	return entry, round
}

// today returns the day by the node's time.
func (w *trainer) today() dp.Day {
	if w.now == nil {
		return dp.DayOf(time.Now())
	}
	return dp.DayOf(w.now())
}

// mostLate is how many days a task's window may end before today. A round lasts at most a week.
const mostLate = 8

// checkDay refuses a window that is far from the node's time. Privacy does not rest on this, since
// the days that are read are the days that pay. It keeps a coordinator from spending the budget of
// rows to come.
func (w *trainer) checkDay(t *choirv1.Task, p fedavg.Privacy) error {
	today := int64(w.today())
	if p.Window == 0 || t.Day >= max(today-mostLate, int64(p.Window)) && t.Day <= today+1 {
		return nil
	}
	return fmt.Errorf("the window of job %s ends on %v, and today is %v; check this machine's clock "+
		"and those of the coordinators", t.Job.Name, dp.Day(min(max(t.Day, 0), 1e6)), w.today())
}

// accountKey differs for jobs whose noised statistics or prices differ.
func accountKey(job *choirv1.JobSpec) string {
	return fmt.Sprintf("%s %x %x", job.Name, sha256.Sum256(job.Algorithm), sha256.Sum256(job.Schema))
}

// checkBudget refuses a further round on a day, if it would pass the owner's epsilon or the job's.
// admit judges a job without a window that the node has not begun.
func (w *trainer) checkBudget(job *choirv1.JobSpec, day dp.Day) error {
	a, entered := w.ledger.read().Jobs[accountKey(job)]
	if !entered && jobspec.Declare(job).Privacy.Window == 0 {
		return nil
	}
	settings, err := jobspec.Settings(job)
	if err != nil {
		return err
	}
	p := settings.Privacy
	_, c := w.charges(job, p, day)
	if err := w.ledger.affords(c, w.policy); err != nil {
		return err
	}
	paid, cure := a.Rounds, "a new job needs a new name"
	if p.Window > 0 {
		paid, cure = a.Days.Most(c.days), "it goes on when those days have left the window"
	}
	entry, round := dp.Prices(p)
	if !entry.Add(round.Times(paid + 1)).Within(dp.Budget(p.Epsilon, p.Delta)) {
		text := fmt.Sprintf("it has paid for %d rounds, and another would pass the job's epsilon; %s",
			paid, cure)
		return refusal.New(text, text)
	}
	return nil
}

// checkImports refuses a private job that the node's imports do not suit. The job's own schema has
// its user as a required owner, so rows from before the table had that column are left out.
func (w *trainer) checkImports(job *choirv1.JobSpec, schema *data.Schema) error {
	table, err := w.table(schema)
	if err != nil {
		return err
	}
	if jobspec.Declare(job).Privacy.Window > 0 && !table.Schema().Keyed() {
		return unusable(examples.ErrNoKey)
	}
	return unusable(table.CheckStableSplit())
}

// unusable turns an error of the store into a refusal.
func unusable(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, store.ErrUnstableSplit):
		return refusal.New(err.Error(), "one of its imports cannot be used in a private job")
	case errors.Is(err, examples.ErrNoKey):
		return refusal.New(err.Error(), "its table has no key, which a job with a window needs")
	}
	return unreadable(err)
}

// privateRows returns the rows of a private job's round; nil in an experiment.
func (w *trainer) privateRows(t *choirv1.Task, s *parsedJob) (*examples.Private, error) {
	if s.Schema == nil {
		return nil, nil
	}
	if err := cmp.Or(protect.CheckSchema(s.Privacy, s.Schema), w.checkDay(t, s.Privacy),
		w.checkImports(t.Job, s.Schema)); err != nil {
		return nil, err
	}
	days := protect.Window(s.Privacy, dp.Day(t.Day))
	rows, err := w.rows.Private(s.Privacy, protect.PlacesIn(days))
	return rows, unusable(err)
}

// enter returns the node's noised count and statistics in a job. It draws and pays them the first
// time.
func (w *trainer) enter(
	t *choirv1.Task, s *parsedJob, rows *examples.Private,
) (_ protect.Entry, err error) {
	key := accountKey(t.Job)
	a, entered := w.ledger.read().Jobs[key]
	if entered && (s.Privacy.Window == 0 || a.Units > 0) {
		return a.Entry, nil
	}
	c, _ := w.charges(t.Job, s.Privacy, dp.Day(t.Day))
	if s.Privacy.Window > 0 { // admit has not asked these days
		if err := w.ledger.affords(c, w.policy); err != nil {
			return a.Entry, err
		}
	}
	a.Model, a.User = t.Job.Model, s.Privacy.User
	if s.Schema == nil {
		a.Entry = protect.Enter(s.Privacy, len(w.slot.X)/s.Network.Inputs(), nil, w.chance)
	} else if a.Entry, err = rows.Enter(w.chance); err != nil {
		return a.Entry, err
	}
	if err := w.ledger.pay(c, key, a); err != nil {
		return a.Entry, err
	}
	return a.Entry, w.admit(t.Job)
}

func (private) compute(
	ctx context.Context, w *trainer, t *choirv1.Task, s *parsedJob,
) (*fedavg.Update, error) {
	if t.Kind == choirv1.RoundKind_ROUND_KIND_EVALUATE {
		return nil, errors.New("a private job measures nothing on a node's rows")
	}
	rows, err := w.privateRows(t, s)
	if err != nil {
		return nil, err
	}
	var e protect.Entry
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
	return u, w.keepPaid(t, s, (&fedavg.Payload{Update: *u}).Encode(),
		fedavg.EncodeState(w.slot.client.Memory()))
}

// beginPrivate prepares DP-SGD. A round with a window counts its own units; its price covers that.
func (w *trainer) beginPrivate(
	ctx context.Context, t *choirv1.Task, s *parsedJob, e protect.Entry, rows *examples.Private,
	work *fedavg.Work,
) error {
	if err := w.checkBudget(t.Job, dp.Day(t.Day)); err != nil {
		return err
	}
	m, err := w.globalModel(ctx, t, s)
	if err != nil {
		return err
	}
	if s.Privacy.Window > 0 {
		if e, err = rows.Count(t.Key.Round, w.chance); err != nil {
			return err
		}
	}
	work.Global = m.Params
	if s.Schema == nil {
		work.X, work.Y = w.slot.X, w.slot.Y
		e.Train(work, s.Algorithm, nil, w.chance)
	} else if err := rows.Train(e, s.Algorithm, m.Statistics, work, w.chance); err != nil {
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
	_, c := w.charges(t.Job, s.Privacy, dp.Day(t.Day))
	a.Rounds++
	if s.Privacy.Window > 0 {
		a.Model, a.User, a.Days = t.Job.Model, s.Privacy.User, a.Days.Add(c.days, 1)
	}
	if err := w.ledger.pay(c, key, a); err != nil || outcome == nil {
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
	if t.Day != 0 { // rows that have left the window stay out
		tasks += fmt.Sprint(" day ", t.Day)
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
