package audit

// JobControlled actions that let a recurring job recover from a failed run.
const (
	ActionFail  = "fail"  // the run failed, and the job is idle in the middle of the run
	ActionRetry = "retry" // the job resumes the failed run, without extra rounds
)

// fail marks a job as idle after a failed run, and reports whether that transition is allowed.
func (j *jobHistory) fail() bool {
	allowed := j.mayRecur() && j.ended == "" && !j.waiting && !j.unmasked &&
		(j.last == nil || j.last.phase == phaseOver)
	j.waiting, j.failed, j.mustFail = true, true, false
	return allowed
}

// mayRecur reports whether a job recurs, or has terms in an old format that does not record
// recurrence.
func (j *jobHistory) mayRecur() bool {
	return j.terms == nil || j.terms.Scope.IsZero() || j.terms.Scope.EveryRounds > 0
}

// retry resumes a job's failed run, and reports whether that transition is allowed.
func (j *jobHistory) retry() bool {
	allowed := j.ended == "" && !j.paused && !j.stopping && j.waiting && j.failed
	j.waiting, j.failed = false, false
	return allowed
}

// dropFailedRun discards a failed run before a new run starts, and reports whether there was one.
// It clears the strategy state. The number of an abandoned round is not reused, unless it is 0.
func (j *jobHistory) dropFailedRun() bool {
	if !j.failed {
		return false
	}
	j.strategy = [32]byte{}
	switch { // the failed run may have skipped round numbers without opening a round
	case j.last != nil && (j.last.Round > 0 || j.hasStatistics):
		j.next, j.lastAttempt = j.last.Round+1, 0
	case j.last == nil && j.hasStartModel:
		j.next = 1
	}
	return true
}
