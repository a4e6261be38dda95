package audit

import "fmt"

// ActionBacktested is the action of the JobControlled record that ends a job's backtest (see
// Scope.Backtest), and discards its models. The record's rounds are those of the training on all rows,
// whose RunPlanned record follows. They are 0 if the job has no model yet, or is being updated.
const ActionBacktested = "backtested"

// checkBacktest returns an error if the terms have a backtest that their job may not make.
func (r *JobTerms) checkBacktest() error {
	if r.Scope.Backtest && (r.Protects() || r.Scope.Devices) {
		return fmt.Errorf("job %s has a backtest, which private and device jobs may not make", r.Job)
	}
	return nil
}

// endBacktest applies ActionBacktested, and reports whether it is allowed.
func (j *jobHistory) endBacktest(rounds uint64) bool {
	if !j.backtesting || j.ended != "" || j.last != nil && j.last.phase != phaseOver {
		return false
	}
	j.backtesting = false
	if j.hasStatistics || j.trained > 0 {
		j.model = [32]byte{}
		clear(j.roundModels)
	}
	j.hasStatistics = false // the terms of a backtest include statistics of all rows after it
	j.recurred += rounds
	j.unplanned = j.unplanned || rounds > 0
	return rounds <= j.terms.Rounds+j.added
}
