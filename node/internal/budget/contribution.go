package budget

import (
	"cmp"
	"strings"

	"choir.example/internal/reasons"
	"choir.example/node/internal/refusal"
)

// contribution returns the cost of one update to a job with central noise, and the number of
// updates that the job has had. Changing the job's settings does not reset that number.
func (l *Ledger) contribution(j Job) (c charge, paid int64) {
	for key, a := range l.current().Jobs {
		if strings.HasPrefix(key, j.Spec.Name+" ") {
			paid += a.Rounds
		}
	}
	_, c.price = costs(j.Policy, j.Privacy)
	c.remaining = c.price.times(max(int64(j.Privacy.Contributions)-paid, 0))
	return c, paid
}

// checkContribution returns an error if one more update would exceed a limit of the job, the
// policy or the officer.
func (l *Ledger) checkContribution(j Job) error {
	c, paid := l.contribution(j)
	if paid >= int64(j.Privacy.Contributions) || !j.withinEpsilon(0, paid+1) {
		return refusal.Public(reasons.RoundOverBudget, paid, "the job needs other devices")
	}
	return cmp.Or(l.checkAffordable(c, j.Policy), l.checkCap(c))
}

// OpenAccount records a job without charging anything. The ledger must exist before the first
// upload to a private job, or the next start would take it for lost.
func (l *Ledger) OpenAccount(j Job) error {
	c, _ := l.contribution(j)
	a, _ := l.current().account(j)
	a.Model, c.price = j.Spec.Model, cost{}
	return l.pay(c, AccountKey(j.Spec), a)
}

// PayContribution durably charges one update to a job with central noise. A new attempt at a round
// has a new sum, so it costs again.
func (l *Ledger) PayContribution(j Job) error {
	if err := l.checkContribution(j); err != nil {
		return err
	}
	c, _ := l.contribution(j)
	a, _ := l.current().account(j)
	a.Model, a.Rounds = j.Spec.Model, a.Rounds+1
	return l.pay(c, AccountKey(j.Spec), a)
}
