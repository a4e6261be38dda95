package review

import "choir.example/internal/reasons"

// Texts in a job's status that CLI commands compare against.
const (
	// Due is the Plan.Why of a regular, scheduled run.
	Due = reasons.RunIsDue
	// TrialLost is the status note of a job whose last run was a trial that released nothing.
	TrialLost = reasons.TrialLost
)
