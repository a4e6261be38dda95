package budget

import (
	"strings"

	"choir.example/privacy/dp"
)

// An update can give a job with a window another schema or algorithm, and so another account. Its
// rows pay in all of them, and the job's epsilon holds over the sum.

// paidIn returns the most statistics and trainings that the rows of some days have paid in a job
// with a window, under all its settings.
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

// entered returns the days that have paid for the account's statistics. Older ledgers do not say,
// and then they are those of its first training.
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

// withinEpsilon reports whether the job's epsilon allows a row so many statistics and trainings.
func (j Job) withinEpsilon(entries, rounds int64) bool {
	entry, round := dp.Prices(j.Privacy)
	budget := dp.Budget(j.Privacy.Epsilon, j.Privacy.Delta)
	return entry.Times(entries).Add(round.Times(rounds)).Within(budget)
}
