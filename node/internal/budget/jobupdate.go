package budget

import (
	"strings"

	"choir.example/privacy/dp"
)

// A private job that reads only recent days can be updated. If the update changes its schema or
// algorithm, the job gets a new account in the ledger. The old and new accounts record spending on
// the same rows, so the job's epsilon limits their combined spending.

// paidIn returns how many times the job has spent privacy budget on the rows of the given days. The
// first result counts noised statistics, and the second counts training rounds. Each result is the
// highest count of any single day. Spending from before a job update is included. The job must be
// one that reads only recent days.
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

// entered returns, for each day, how many times its rows have spent privacy budget on the job's
// noised statistics. Ledgers from older versions of choir lack these counts. In that case it
// assumes a count of 1 for each day that the job's first training round read.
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
