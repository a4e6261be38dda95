package audit

// These values of JobControlled.Action record how a recurring job recovers from a failed run.
const (
	// ActionFail records that a run failed. The job is then idle until it retries the run or starts
	// a new one.
	ActionFail  = "fail"
	ActionRetry = "retry" // the job resumes the failed run, without extra rounds
)

// fail marks a job as idle after a failed run, and reports whether that transition is allowed.
func (j *jobHistory) fail() bool {
	allowed := j.mayRecur() && j.ended == "" && !j.waiting && !j.unmasked &&
		(j.last == nil || j.last.phase == phaseOver)
	j.waiting, j.failed, j.mustFail = true, true, false
	return allowed
}

// mayRecur reports whether a job may have more than one run. Older logs do not record whether a job
// recurs, so mayRecur returns true for their jobs.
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
// It clears the strategy state. If the failed run abandoned a round, the new run skips that round
// number. However, round 0 is repeated if the job still has no column statistics.
func (j *jobHistory) dropFailedRun() bool {
	if !j.failed {
		return false
	}
	j.strategy = [32]byte{}
	// Derive the next round number from the last round that was opened. Do not rely on j.next,
	// because the failed run may have advanced it without opening a round.
	switch {
	case j.last != nil && (j.last.Round > 0 || j.hasStatistics):
		j.next, j.lastAttempt = j.last.Round+1, 0
	case j.last == nil && j.hasStartModel:
		j.next = 1
	}
	return true
}
