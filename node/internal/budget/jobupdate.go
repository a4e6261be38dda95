package budget

import (
	"strings"

	"choir.example/privacy/dp"
)

// Updating a job that has a window can change its schema or algorithm, which gives the job a new
// account in the ledger. The same rows are charged in all of these accounts, so the job's epsilon
// applies to their sum.

// paidIn returns the maximum number of noised statistics (entries) and of training rounds that any
// of the given days was charged for. It sums over all accounts of the job, which must have a
// window.
func (b ledgerState) paidIn(j Job, days dp.Window) (entries, rounds int64) {
	var entered, trained dp.Counts
	for key, a := range b.Jobs {
		if strings.HasPrefix(key, j.Spec.Name+" ") { // see AccountKey
			entered, trained = addCounts(entered, a.entered(j.Privacy.Window)), addCounts(trained, a.Days)
		}
	}
	return entered.Most(days), max(trained.Most(days),
		b.Succession.Logged[j.Spec.Name].Days.Most(days))
}

// entered returns how often each day was charged for the account's noised statistics. Older ledgers
// do not record this, so the window of the first training round is assumed.
func (a JobAccount) entered(window int) dp.Counts {
	if a.Units == 0 || !a.Entered.IsZero() {
		return a.Entered
	}
	for days, n := range a.Days.Runs(dp.Window{}) {
		if n > 0 {
			return a.Entered.Add(dp.Window{From: days.From, To: days.From + dp.Day(window)}, 1)
		}
	}
	return a.Entered
}

func addCounts(a, b dp.Counts) dp.Counts {
	for days, n := range b.Runs(dp.Window{}) {
		if n > 0 {
			a = a.Add(days, n)
		}
	}
	return a
}

// withinEpsilon reports whether the given numbers of noised statistics (entries) and training
// rounds on one row stay within the job's epsilon.
func (j Job) withinEpsilon(entries, rounds int64) bool {
	entry, round := dp.Prices(j.Privacy)
	budget := dp.Budget(j.Privacy.Epsilon, j.Privacy.Delta)
	return entry.Times(entries).Add(round.Times(rounds)).Within(budget)
}
