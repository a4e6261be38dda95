package budget

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"strings"

	"choir.example/fedavg"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/protect"
	"choir.example/internal/reasons"
	"choir.example/node/internal/policy"
	"choir.example/node/internal/refusal"
	"choir.example/privacy/dp"
	choirv1 "choir.example/proto/choir/v1"
)

// Job describes a differentially private job, with everything that the ledger needs to compute its
// cost.
type Job struct {
	Spec     *choirv1.JobSpec
	Declared jobspec.Declared
	Privacy  fedavg.Privacy
	Policy   policy.Rules // the node owner's policy
}

// AccountKey returns the key under which the ledger records a job's spending. The key consists of
// the job's name and the digests of its algorithm and schema, because changing either can change
// the job's statistics or its privacy cost.
func AccountKey(job *choirv1.JobSpec) string {
	return fmt.Sprintf("%s %x %x", job.Name, sha256.Sum256(job.Algorithm), sha256.Sum256(job.Schema))
}

// account returns the ledger's record of what a job has spent, and reports whether that record
// exists. This node's rows may have been restored from a lost machine. In that case the result also
// counts that machine's rounds, as recorded in the audit log.
func (b ledgerState) account(j Job) (a JobAccount, entered bool) {
	a, entered = b.Jobs[AccountKey(j.Spec)]
	if logged, ok := b.Succession.Logged[j.Spec.Name]; ok {
		a.Rounds, a.Days = max(a.Rounds, logged.Rounds), a.Days.Max(logged.Days)
	}
	return a, entered
}

// charges returns the two privacy costs of a job on the given day. `entry` is the one-time cost of
// the job's noised statistics, and `round` is the cost of one training round.
func (l *Ledger) charges(j Job, day dp.Day) (entry, round charge) {
	entry.price, round.price = costs(j.Policy, j.Privacy)
	a, entered := l.current().account(j)
	// `runs` is the maximum number of runs in which the job can read the same row. `rounds` is the
	// number of training rounds per run.
	runs, rounds := j.Declared.Runs(j.Spec)
	round.remaining = round.price.times(max(int64(runs)*int64(rounds)-a.Rounds, 0))
	if !entered {
		round.remaining = round.remaining.add(entry.price)
	}
	round.days = protect.Window(j.Privacy, day)
	entry.days, entry.remaining = round.days, round.remaining
	return entry, round
}

// Admit returns an error if the node must not participate in a job. A node starts a job only if its
// budget covers the whole job. If the job has a window, the decision depends only on the dates, not
// on how many rows the window contains.
func (l *Ledger) Admit(j Job, today dp.Day) error {
	a, entered := l.current().account(j)
	if err := l.current().checkJoinable(j.Spec.Name, entered, j.Privacy); err != nil {
		return err
	}
	if !entered {
		entry, round := l.charges(j, today)
		round.price = round.remaining
		// For a recurring job with a window, check the budget of the rows that will arrive
		// tomorrow. They incur the job's full cost. Existing rows cost less, because they leave the
		// window sooner.
		if j.Privacy.Window > 0 && j.Spec.EveryMs > 0 {
			round.days = dp.Window{From: round.days.To, To: round.days.To + 1}
		}
		return cmp.Or(l.checkAffordable(round, j.Policy), l.checkCap(entry))
	}
	if err := a.CheckEnough(j.Privacy, j.Spec.MinimumExamples); err != nil && j.Privacy.Window == 0 {
		return refusal.Public(reasons.TooFewCounted, err)
	}
	return nil
}

// Enter returns the node's noised row count and statistics for a job. The first call for the job
// computes them with the callback `draw` and charges the ledger. Later calls return the stored
// result. `fresh` is true if the result was computed in this call.
func (l *Ledger) Enter(
	j Job, day dp.Day, draw func() (protect.NoisedStats, error),
) (_ protect.NoisedStats, fresh bool, err error) {
	key := AccountKey(j.Spec)
	a, entered := l.current().account(j)
	if entered && (j.Privacy.Window == 0 || a.Units > 0) {
		return a.NoisedStats, false, nil
	}
	c, _ := l.charges(j, day)
	if err := l.checkCap(c); err != nil {
		return a.NoisedStats, false, err
	}
	// Check the budget again. The job's window of recent days may have moved since Admit accepted
	// the job.
	if j.Privacy.Window > 0 {
		if l.current().Succession.Logged[j.Spec.Name].Entry.Most(c.days) > 0 {
			return a.NoisedStats, false, errEnteredElsewhere
		}
		if err := l.checkAffordable(c, j.Policy); err != nil {
			return a.NoisedStats, false, err
		}
		entries, rounds := l.current().paidIn(j, c.days)
		if entries > 0 && !j.withinEpsilon(entries+1, rounds) {
			return a.NoisedStats, false, refusal.Public(reasons.StatisticsOverBudget, windowHint)
		}
		a.Entered = a.Entered.Add(c.days, 1)
	}
	a.Model, a.User = j.Spec.Model, j.Privacy.User
	if a.NoisedStats, err = draw(); err != nil {
		return a.NoisedStats, false, err
	}
	err = l.pay(c, key, a)
	return a.NoisedStats, err == nil, err
}

const windowHint = "the node resumes when the days whose budget is exhausted have left the " +
	"job's window"

// CheckRound returns an error if training another round on the given day would exceed the epsilon
// limit of the node's policy, of the officer or of the job.
//
// If the job has no window and the node has not started it yet, CheckRound returns nil. Admit
// checks the whole cost of such a job.
func (l *Ledger) CheckRound(j Job, day dp.Day) error {
	p := j.Privacy
	if j.Declared.Central() {
		return l.checkContribution(j)
	}
	a, entered := l.current().account(j)
	if !entered && p.Window == 0 {
		return nil
	}
	_, c := l.charges(j, day)
	if err := cmp.Or(l.checkAffordable(c, j.Policy), l.checkCap(c)); err != nil {
		return err
	}
	entries, paid, hint := int64(1), a.Rounds, "submit the job under a new name"
	if p.Window > 0 {
		entries, paid = l.current().paidIn(j, c.days)
		hint = windowHint
	}
	if !j.withinEpsilon(max(entries, 1), paid+1) {
		return refusal.Public(reasons.RoundOverBudget, paid, hint)
	}
	return nil
}

// PayRound charges the ledger for one training round on the given day. The charge is durable when
// PayRound returns.
func (l *Ledger) PayRound(j Job, day dp.Day) error {
	key := AccountKey(j.Spec)
	a, _ := l.current().account(j)
	_, c := l.charges(j, day)
	a.Rounds++
	if j.Privacy.Window > 0 {
		a.Model, a.User, a.Days = j.Spec.Model, j.Privacy.User, a.Days.Add(c.days, 1)
	}
	return l.pay(c, key, a)
}

// HasEntered reports whether the node's rows were used in a private job with the given name.
func (l *Ledger) HasEntered(job string) bool {
	s := l.current()
	for key := range s.Jobs {
		if strings.HasPrefix(key, job+" ") {
			return true
		}
	}
	_, logged := s.Succession.Logged[job]
	return logged
}
