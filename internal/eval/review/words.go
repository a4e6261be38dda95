package review

import "choir.example/internal/reasons"

// Words in a job's status that commands recognize.
const (
	// Due is the Why of a run that needs no reason.
	Due = reasons.RunIsDue
	// TrialLost is the note of a job whose last run was a trial, and has released nothing.
	TrialLost = reasons.TrialLost
)
