package review

import "choir.example/internal/reasons"

// These texts appear in a job's status. CLI commands recognise them by comparing the status with
// these constants.
const (
	// Due is the reason (Plan.Why) that is shown for a regular, scheduled run.
	Due = reasons.RunIsDue
	// TrialLost is the note in a job's status if its last run was a trial that did not produce a
	// release.
	TrialLost = reasons.TrialLost
	// Backtesting is the note in a job's status until its own backtest has ended.
	Backtesting = "the job starts with a backtest on each node's newest rows, and then trains from " +
		"scratch on all rows"
)
