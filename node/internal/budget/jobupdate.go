package budget

import (
	"strings"

	"choir.example/privacy/dp"
)

// An operator can update a private job that reads only recent days. If its schema or algorithm
// changes, the job gets a new account in the privacy ledger. The old and new accounts record
// spending on the same rows, so the job's epsilon limits their combined spending.

// paidIn returns how many times the job has spent privacy budget on the rows of the given days.
// `entries` counts the spending on noised statistics, and `rounds` the spending on training rounds.
// Each result is the highest count of any single day, and includes what the job spent before its
// settings were updated. Call paidIn only for a job that reads a window of recent days.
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

// entered returns, for each day, how many times the job has spent privacy budget to compute noised
// statistics on that day's rows. Ledgers from older versions of choir lack these counts. For such a
// ledger, the count is 1 for each day that the job's first training round read.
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

// withinEpsilon reports whether the privacy loss of one row stays within the job's epsilon. It
// assumes that the row is used `entries` times for noised statistics and `rounds` times for
// training rounds.
func (j Job) withinEpsilon(entries, rounds int64) bool {
	entry, round := dp.Prices(j.Privacy)
	budget := dp.Budget(j.Privacy.Epsilon, j.Privacy.Delta)
	return entry.Times(entries).Add(round.Times(rounds)).Within(budget)
}
