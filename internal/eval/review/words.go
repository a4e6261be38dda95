package review

// Words in a job's status that commands recognize.
const (
	// Due is the Why of a run that needs no reason.
	Due = "it is due"
	// TrialLost is the note of a job whose last run was a trial, and has released nothing.
	TrialLost = "after the lost trial, the job goes on with the rows that its release learnt from"
)
