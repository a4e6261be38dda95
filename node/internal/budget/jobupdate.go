package budget

import (
	"strings"

	"choir.example/privacy/dp"
)

// When a job with a window is updated, its schema or algorithm may change, and the job then gets a
// new account in the ledger. The old and new accounts charge the same rows, so the job's epsilon
// applies to their sum.

// paidIn returns how often a job with a window has spent privacy budget on the rows of the given
// days. It counts the charges for noised statistics (entries) and for training rounds separately,
// and returns the highest count of any single day. The counts include the charges made before the
// job was updated.
func (b ledgerState) paidIn(j Job, days dp.Window) (entries, rounds int64) {
	var entered, trained dp.Counts
	for key, a := range b.Jobs {
		// Each key starts with the job's name and a space; see AccountKey.
		if strings.HasPrefix(key, j.Spec.Name+" ") {
			entered, trained = addCounts(entered, a.entered(j.Privacy.Window)), addCounts(trained, a.Days)
		}
	}
	return entered.Most(days), max(trained.Most(days),
		b.Succession.Logged[j.Spec.Name].Days.Most(days))
}

// entered returns how often the rows of each day were charged for the job's noised statistics.
// Ledgers from older versions of choir do not record this. For such a ledger, entered assumes one
// charge for each day that the job's first training round read.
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

// withinEpsilon reports whether one row stays within the job's epsilon after the given numbers of
// charges for noised statistics (entries) and for training rounds.
func (j Job) withinEpsilon(entries, rounds int64) bool {
	entry, round := dp.Prices(j.Privacy)
	budget := dp.Budget(j.Privacy.Epsilon, j.Privacy.Delta)
	return entry.Times(entries).Add(round.Times(rounds)).Within(budget)
}
